package deployments

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
)

func TestLongerDeduplicationKeepsForgottenTimesLate(t *testing.T) {
	const day = 24 * 60
	within := func(days time.Duration) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Deduplicate("seen", func(cents int64) int64 { return cents }, days*24*time.Hour).
				GroupByKey().Reduce("total", add).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(within(1))
		w.send("in", -20*day, "ann=500")
		w.send("in", -17*day, "ann=1")
		w.hasRows("out", "ann=501")
		for range 2 { // the second start has only what the new release has committed
			w.start(within(7))
			w.send("in", -20*day, "ann=500")
			w.hasRows("out", "ann=501")
		}
		w.send("in", -12*day, "ann=2")
		w.send("in", -17*day, "ann=1", "ann=10")
		w.hasRows("out", "ann=513")

		w.start(within(1))
		w.send("in", -14*day, "ann=1000")
		w.send("in", -12*day, "ann=2", "ann=4")
		w.hasRows("out", "ann=517")
	})
}

func TestLongerNewestKeepsForgottenTimesLate(t *testing.T) {
	keeping := func(d time.Duration) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Repartition("one", stream.Partitions(1)).Newest("newest", d).To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(keeping(time.Minute))
		w.send("in", 1, "ann=2")
		w.send("in", 30, "bob=1", "cy=1", "dan=1", "eve=1")
		w.settle()
		w.start(keeping(time.Hour))
		w.send("in", 0, "ann=1")
		w.hasRows("out", "ann=2", "bob=1", "cy=1", "dan=1", "eve=1")
	})
}
