package dataflow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func folded(_ *stream.Topology, s amounts) {
	s.GroupByKey().Aggregate("total", zero, add).Updates().To(sums)
}

func failingMerge(_ *stream.Topology, s amounts) {
	s.GroupByKey().AggregateCombined("total", zero, add, func(_, _ int64) int64 { panic("no merge") }).Updates().To(sums)
}

// withPartialInFlight returns a stopped application that has processed 10 records, and has a partial aggregate of 100 more in its topic.
func withPartialInFlight(t *testing.T) cluster {
	c := newCluster(t)
	c.send(10, 1)
	require.NoError(t, c.run(job(summed)))
	c.send(100, 1)
	err := c.run(job(failingMerge))
	require.ErrorContains(t, err, "no merge")
	require.ErrorContains(t, err, "a partial aggregate of 100 records")
	c.send(1, 1)
	return c
}

func TestNextReleaseMergesPartialInFlight(t *testing.T) {
	for name, release := range map[string]func(*stream.Topology, amounts){
		"unchanged":    summed,
		"error policy": func(top *stream.Topology, s amounts) { summed(top, s.OnError(stream.Skip())) },
		"new filter":   func(top *stream.Topology, s amounts) { summed(top, s.Filter(func(v int64) bool { return v == 1 })) },
		"new reader":   func(top *stream.Topology, s amounts) { s.To(other); summed(top, s) },
		"renamed": func(top *stream.Topology, s amounts) {
			top.Renamed("total", "sum")
			s.GroupByKey().Summarize("sum", sum).Updates().To(sums)
		},
	} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			c := withPartialInFlight(t)
			require.NoError(t, c.run(job(release)))
			require.Equal(t, map[string]int64{"shop0": 111}, c.latest(sums.Name))
		}))
	}
}

func TestPartialOfDroppedStoreIsDiscarded(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		c := withPartialInFlight(t)
		require.NoError(t, c.run(job(func(top *stream.Topology, s amounts) {
			top.Dropped("total")
			s.GroupByKey().Summarize("new", sum).Updates().To(other)
		})))
		require.Equal(t, map[string]int64{"shop0": 1}, c.latest(other.Name))
	})
}

func TestReleaseThatCannotMergeNeedsDrainedTopic(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		c := withPartialInFlight(t)
		err := c.run(job(folded))
		require.ErrorIs(t, err, stream.ErrRefused)
		require.ErrorContains(t, err, "cannot merge the partial aggregates of store total among them; start the previous version")

		previous := apptest.Start(t, c.build(job(summed), stream.Config{}).Run)
		c.awaitTotal(111)
		apptest.Start(t, c.build(job(folded), stream.Config{Deploy: t.TempDir()}).Run)
		const sends = 200 // they outlast the deployment
		for tick, i := time.Tick(50*time.Millisecond), 0; i < sends; i++ {
			<-tick
			c.send(2, 1)
		}
		previous.Stop()
		c.send(1, 1)
		c.awaitTotal(111 + 2*sends + 1)
	})
}

func TestReleasesRollOnlyIfBothMergeThePartials(t *testing.T) {
	verdict := func(was, is func(*stream.Topology, amounts), wasRecorded bool) releasecheck.Verdict {
		before, err := hooks.PlanOf(job(was), "")
		require.NoError(t, err)
		after, err := hooks.PlanOf(job(is), "")
		require.NoError(t, err)
		stored := inventory.New(before, []int32{1, 1}, nil)
		if topic := stored.Topics[repartition]; !wasRecorded {
			topic.Partials = nil
			stored.Topics[repartition] = topic
		}
		return releasecheck.Compare(after, []int32{1, 1}, stored, releasecheck.Facts{}).Verdict
	}
	skipping := func(top *stream.Topology, s amounts) { summed(top, s.OnError(stream.Skip())) }
	require.Equal(t, releasecheck.Rolling, verdict(summed, summed, false), "an upgrade of Weir")
	require.Equal(t, releasecheck.Rolling, verdict(summed, skipping, true))
	require.Equal(t, releasecheck.Rolling, verdict(skipping, summed, true))
	require.Equal(t, releasecheck.StopFirst, verdict(summed, folded, true))
	require.Equal(t, releasecheck.StopFirst, verdict(folded, summed, true))
}

func TestSavepointWithPartialsInFlight(t *testing.T) {
	for name, release := range map[string]func(*stream.Topology, amounts){"merged": summed, "drained first": folded} {
		t.Run(name, func(t *testing.T) {
			d := streamtest.New(t, job(summed), streamtest.Partitions(2), streamtest.CommitEvery(100))
			for range 3 {
				d.Send(in, "a", 1, minute(1))
				d.Send(in, "b", 2, minute(1))
				d.Send(in, "c", 3, minute(1))
			}
			d.Restore(job(release), streamtest.Partitions(4))
			d.Send(in, "a", 10, minute(2))
			d.Finish()
			require.Equal(t, map[string]int64{"a": 13, "b": 6, "c": 9}, d.Latest(sums))
		})
	}
}

// Topics and savepoints hold these bytes.
func TestStampOfPartialIsStable(t *testing.T) {
	plan, err := hooks.PlanOf(job(hoppingCounts), "")
	require.NoError(t, err)
	stamp := flow.PartialStamp{PartialID: plan.Subs[0].Repartitions[0].Combined.ID, Records: 300}
	require.Equal(t, []byte{1, 0x86, 0x01, 0xf8, 0x71, 0xf6, 0x60, 0x2e, 0x53, 0xac, 0x02}, stamp.Append(nil))
}
