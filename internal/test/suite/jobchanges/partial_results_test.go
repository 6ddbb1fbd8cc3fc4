package jobchanges

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// An added operator emits only what it would have emitted had it always run, and all of that once its first windows have passed.
func TestAddedWindowsEmitNoPartialResult(t *testing.T) {
	type numbers = stream.Stream[string, int64]
	const minute = time.Minute
	sum := aggregate.Sum(stream.Identity[int64])
	finals := func(sums stream.WindowedTable[string, int64]) numbers {
		return sums.Final().MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value })
	}
	fixed := func(s numbers, name string, w window.Fixed) numbers {
		return finals(s.GroupByKey().Windowed(w).Summarize(name, sum))
	}
	for name, added := range map[string]func(numbers) numbers{
		"tumbling": func(s numbers) numbers { return fixed(s, "a", window.Tumbling(minute).Grace(minute)) },
		"hopping":  func(s numbers) numbers { return fixed(s, "a", window.Hopping(minute, minute/3)) },
		"sliding": func(s numbers) numbers {
			return finals(s.GroupByKey().Sliding(window.Sliding(minute)).Summarize("a", sum))
		},
		"session": func(s numbers) numbers {
			return finals(s.GroupByKey().Sessions(window.Gap(minute/4)).Summarize("a", sum))
		},
		"cumulative": func(s numbers) numbers {
			return finals(s.GroupByKey().Cumulative(window.Cumulative(minute/3, window.Tumbling(minute))).Summarize("a", sum))
		},
		"windows of windows": func(s numbers) numbers {
			return fixed(fixed(s, "a", window.Tumbling(minute)), "b", window.Hopping(2*minute, minute/3))
		},
		"left join": func(s numbers) numbers {
			return s.LeftJoin("a", s.Filter(func(n int64) bool { return n == 70 }), join.Within(minute), func(l int64, r *int64) int64 {
				return l + 1000**cmp.Or(r, new(int64))
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			release := func(hasWindows bool) *stream.Topology {
				top := stream.New("app")
				in := top.Stream(stock, stream.Watermarks(watermark.Bounded(minute/2)))
				if in.To(deposits); hasWindows {
					added(in).MapRecord(func(r stream.Record[string, int64]) string { return fmt.Sprintf("%03d %d", r.Time.Unix(), r.Value) }).
						To(output)
				}
				return top
			}
			always := streamtest.New(t, release(true), streamtest.Partitions(1))
			later := streamtest.New(t, release(false), streamtest.Partitions(1))
			for _, second := range []int64{50, 60, 70, 80, 90, 100, 130, 140, 190, 250, 260, 310, 900} {
				if second == 80 {
					later.Restore(release(true))
				}
				always.Send(stock, "tea", second, time.Unix(second, 0))
				later.Send(stock, "tea", second, time.Unix(second, 0))
			}
			want, got := always.Values(output), later.Values(output)
			require.Subset(t, want, got)
			require.Subset(t, got, slices.DeleteFunc(want, func(result string) bool { return result < "239" }))
			require.Positive(t, later.Drops()[streamtest.Drop{Operator: "a", Reason: "partial_window"}])
			require.Zero(t, later.Drops()[streamtest.Drop{Operator: "a", Reason: "late"}])
		})
	}
}
