package explain_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const idleTimeoutAdvice = "or give the source an idle timeout"

// fourPartitions is a job whose source partitions have the given watermarks.
func fourPartitions(t *testing.T, strategy watermark.Strategy, watermarks ...int64) *world {
	w := newWorldOf(t, hourly(strategy), 4)
	for p, ms := range watermarks {
		w.advance("tx", int32(p), ms)
		w.advance(byRegion, int32(p), min(watermarks[0], watermarks[1], watermarks[2], watermarks[3]))
	}
	return w
}

func TestWhyNamesEveryPartitionThatHoldsWindowBack(t *testing.T) {
	for _, strategy := range []watermark.Strategy{watermark.Bounded(0), watermark.Bounded(0).Idle(time.Minute)} {
		w := fourPartitions(t, strategy, 2*hour+20*minute, 2*hour+30*minute, 2*hour+10*minute, 2*hour+40*minute)
		for _, q := range []explain.Question{aboutWindow(), {Store: "hourly"}} {
			f := w.why(t, q).Findings[0]
			require.Contains(t, f.Text, "Held by tx partition 2:")
			require.Contains(t, f.Text, "Also held by tx partition 0 (at 1970-01-01T02:20:00Z), tx partition 1 (at 1970-01-01T02:30:00Z), "+
				"tx partition 3 (at 1970-01-01T02:40:00Z).")
			require.Contains(t, f.Remedy, "AdvanceWhenIdle()", "no partition has passed the window")
			require.NotRegexp(t, idleTimeoutAdvice+"|wait for the idle timeout", f.Remedy)
		}
	}
}

func TestWhyBlamesStalledPartitionInsteadOfSlowerActiveOne(t *testing.T) {
	w := fourPartitions(t, watermark.Bounded(0), 2*hour, 2*hour+30*minute, 4*hour, 4*hour)
	w.at("tx", 0).Earlier = explain.Ends{High: 90, Stable: 90}
	a := w.why(t, aboutWindow())
	require.Equal(t, []string{"partition_quiet"}, causes(a))
	require.Equal(t, "tx/1", pathEnd(a))
	require.NotContains(t, a.Findings[0].Text, "Also held")
	require.Contains(t, a.Findings[0].Remedy, idleTimeoutAdvice)
}

func TestWhyDoesNotAdviseIdleTimeoutForPartitionsOfOtherTasks(t *testing.T) {
	top := stream.New("app")
	top.Stream(topic("tx"), noDisorder).GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hourly", first).
		Final().MapRecord(keyOf).To(topic("out"))
	w := newWorldOf(t, top, 4)
	for p, ms := range []int64{9 * hour, 2 * hour, 9 * hour, 9 * hour} {
		w.advance("tx", int32(p), ms)
	}
	f := w.why(t, aboutWindow()).Findings[0]
	require.Contains(t, f.Remedy, "an idle timeout alone would not help")
	require.NotContains(t, f.Text, "Also held", "the key's task reads only one partition")

	f = w.why(t, explain.Question{Store: "hourly"}).Findings[0]
	require.Contains(t, f.Remedy, "an idle timeout alone would not help")
	for p := range 4 {
		require.Contains(t, f.Text, fmt.Sprint("tx partition ", p))
	}
}
