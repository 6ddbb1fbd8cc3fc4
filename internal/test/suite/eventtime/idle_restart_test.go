package eventtime

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// finalsPerSecond returns the final counts as "KEY@SECOND=COUNT".
func finalsPerSecond(s texts) texts {
	return s.GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts").Final().
		MapRecord(func(r stream.Record[string, int64]) string {
			return fmt.Sprint(r.Key, "@", r.Window.StartMs()/1000, "=", r.Value)
		})
}

// writeSeconds writes a record per second for each of two readers to each partition, and returns the finals of those seconds.
func (w *world) writeSeconds(n int, partitions ...int32) (finals []string) {
	for range n {
		now := time.Now()
		for reader := range 2 {
			for _, p := range partitions {
				w.write(into(p, record(left, keyOf(reader), "v", now)))
			}
			finals = append(finals, fmt.Sprint(keyOf(reader), "@", now.Unix(), "=", len(partitions)))
		}
		<-time.After(time.Second)
	}
	return finals
}

func TestFinalsWaitForIdleWriterThatHasStopped(t *testing.T) {
	for hops := 1; hops <= 2; hops++ {
		simulate(t, 2, func(t *testing.T, w *world) {
			start := func(name string) (stop func()) {
				top := stream.New("job")
				s := top.Stream(left, stream.Watermarks(watermark.Bounded(0).Idle(2*time.Second)))
				for hop := range hops {
					s = s.Repartition(fmt.Sprint("hop", hop))
				}
				finalsPerSecond(s).To(out)
				return w.startInstance(name, vfs.NewMem(), top).Stop
			}
			start("a")
			stop := start("b")
			require.Empty(t, w.output(20*time.Second), "both partitions become idle")
			stop()
			want := w.writeSeconds(8, 0, 1)
			start("b")
			w.writeSeconds(1, 0, 1)
			require.ElementsMatch(t, want, w.output(10*time.Second))
		})
	}
}

// Each partition falls silent in turn, so that idle timeouts and then the clock close windows.
func TestExactJobWithAdvanceWhenIdleReportsNoDisorder(t *testing.T) {
	simulate(t, 2, func(t *testing.T, w *world) {
		w.cfg.OrderWait = time.Second
		top := stream.New("job")
		s := top.Stream(left, stream.Watermarks(watermark.Bounded(0).Idle(4*time.Second).AdvanceWhenIdle()))
		finalsPerSecond(s.Repartition("keys")).Repartition("finals", stream.Partitions(1)).To(out)
		w.start(top)
		var want []string
		for _, partitions := range [][]int32{{0, 1}, {0}, {1}} {
			want = append(want, w.writeSeconds(8, partitions...)...)
		}
		require.ElementsMatch(t, want, w.output(10*time.Second))
		require.Empty(t, w.log.Lines(disorder))
	})
}
