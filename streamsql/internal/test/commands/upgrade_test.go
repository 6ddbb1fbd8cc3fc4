package commands

import (
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// Two instances roll from a release that cannot read partial aggregates, on their state directories and with changes in flight.
func TestReleasedJobRollsToCombining(t *testing.T) {
	released, err := measure.BuildRelease(t.Context(), "streamsql/cmd/weir-sql", filepath.Join(t.TempDir(), "build"), "c6150998")
	require.NoError(t, err)
	current, err := streamruntest.BuildSQL()
	require.NoError(t, err)
	s := newShop(t)
	s.createCompacted("variety")
	file, dirs := s.file(shopSQL+`CREATE MATERIALIZED VIEW variety WITH (topic = 'APP-variety') AS
  SELECT customer % 4 AS part, count(DISTINCT customer) AS n FROM visits GROUP BY customer % 4;`), t.TempDir()
	running := map[string]*streamruntest.Process{}
	check := func(p *streamruntest.Process) {
		s.change(100)
		s.awaitViews(p)
		variety := map[int]int{}
		for customer := range s.visits {
			variety[customer%4]++
		}
		s.await(p, "variety", numberRows("part", variety))
	}
	replace := func(instance, binary string) {
		if s.change(100); running[instance] != nil {
			require.NoError(t, running[instance].Stop(t, syscall.SIGTERM))
		}
		p := streamruntest.Launch(t, exec.Command("env", "WEIR_SQL="+file, binary, "-brokers", s.brokers[0], "-instance", instance,
			"-workers", "1", "-session-timeout", "1m", "-state-dir", filepath.Join(dirs, instance)))
		p.AwaitOutput(t, &p.Err, `msg="task (runs|started)"`)
		running[instance] = p
		check(p)
	}
	hasPartials := func() bool {
		records := slices.Concat(kafkatest.ReadAll(t, s.brokers, s.app+"-traffic-group-input-repartition", kgo.ReadUncommitted())...)
		return slices.ContainsFunc(records, func(r *kgo.Record) bool { return flow.IsPartial(r.Headers) })
	}
	replace("a", released)
	replace("b", released)
	replace("a", current)
	require.False(t, hasPartials(), "partial aggregates need the whole group")
	replace("b", current)
	running["b"].Eventually(t, func() error {
		if check(running["b"]); !hasPartials() {
			return errors.New("the group does not combine")
		}
		return nil
	})
}
