package lanes

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func (f *fixture) startInAnyOrder() *apptest.Run {
	top, numbers := f.build()
	numbers.ToTable("latest")
	top.AnyOrder("rekeyed")
	built, err := top.Build(f.config)
	require.NoError(f.t, err)
	built.Leave()
	return apptest.Start(f.t, built.Run)
}

func TestAddingAnyOrderReleasesTheRecordsInLanes(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		f.startSkewed().Stop()
		f.startInAnyOrder()
		f.awaitOutput(150) // although one writer still stands at 101
		f.stopAt.Store(0)
		f.requireEachOnce(200)
		require.Zero(t, f.metric("records_out_of_order_total"))
	})
}

func TestRemovingAnyOrderKeepsTheRecordsInFlight(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		records := backlog(400, alternating)
		f.send(records[:200]...)
		f.readersStop.Store(true)
		run := f.startInAnyOrder()
		f.awaitCommitted(0, 100)
		f.awaitCommitted(1, 100)
		run.Stop()
		f.readersStop.Store(false)
		f.send(records[200:]...)
		f.start()
		f.requireEachOnce(400)
		got, unordered := f.awaitOutput(400), inOrder(200)
		for key, want := range inOrder(400) {
			require.Equal(t, want[len(unordered[key]):], got[key][len(unordered[key]):])
		}
	})
}

func TestInstancesWithAndWithoutAnyOrderShareAGroup(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		f.startSkewed()
		f.config.StateDir = t.TempDir()
		f.startInAnyOrder()
		kafkatest.Eventually(t, deadline, func() error {
			if len(kafkatest.ReadAll(t, f.addrs, "out", kgo.ReadCommitted())[0]) == 99 {
				return errors.New("no task has moved")
			}
			return nil
		})
		f.stopAt.Store(0)
		f.requireEachOnce(200)
	})
}
