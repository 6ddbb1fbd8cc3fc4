package standby

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestReplicaThatCannotStartCountsAsNotReady(t *testing.T) {
	s := newFixture(t)
	s.write(0, 10)
	part, err := s.cfg.DB.Lease(*s.cfg.Plan.Subs[0].Stores[0].Store, 0)
	require.NoError(t, err)
	s.Follow("w", []assignor.Task{first}, nil)
	s.Follow("other", []assignor.Task{first}, nil)
	require.Equal(t, 1, s.NotReady())
	part.Release()
	s.awaitReady(first)
	require.Zero(t, s.NotReady())
}

func TestReplicaThatFallsBehindCountsAsNotReady(t *testing.T) {
	s := newFixture(t)
	s.Follow("w", []assignor.Task{first}, nil)
	s.awaitReady(first)
	check := func(ends ...int64) int { // the replica stays at offset 0
		s.mu.Lock()
		for _, end := range ends {
			s.compare(first, s.replicas[first], kadm.ListedOffsets{changelogTopic: {0: {Offset: end}}}, time.Now())
		}
		s.report()
		s.mu.Unlock()
		return s.NotReady()
	}
	require.Zero(t, check(0, 10*acceptableLag), "a busy task can write that much in one commit")
	require.Zero(t, check(1, 2))
	kafkatest.Eventually(t, time.Minute, func() error { // the manager's own check may intervene
		if n := check(1, 10*acceptableLag); n != 1 {
			return fmt.Errorf("%d replicas are not ready", n)
		}
		return nil
	})
	require.Contains(t, s.Report().Ready, first, "it is still the best place for the task")
	require.Zero(t, check(0))
}
