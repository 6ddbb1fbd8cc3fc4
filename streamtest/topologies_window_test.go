package streamtest_test

import (
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func init() { maps.Copy(topologies, windowTopologies) }

// windowTopologies cover sliding, cumulative and Forever windows.
var windowTopologies = map[string]func() *stream.Topology{
	"sliding-final": slidingOver(func(w stream.Sliding[string, int64]) numbers { return w.Reduce("sums", sum).Final() }),
	"sliding-count": slidingOver(func(w stream.Sliding[string, int64]) numbers { return w.Count("counts").Final() }),
	"sliding-aggregate": slidingOver(func(w stream.Sliding[string, int64]) numbers {
		return w.Aggregate("max", func() int64 { return -1000 }, func(a, n int64) int64 { return max(a, n) }).Final()
	}),
	"sliding-updates": slidingOver(func(w stream.Sliding[string, int64]) numbers { return w.Reduce("sums", sum).Updates() }),
	"forever":         of(func(s numbers) { s.GroupByKey().Forever().Reduce("sums", sum).To(out) }),
	"forever-records": of(func(s numbers) { s.GroupByKey().Forever(stream.EveryRecords(3)).Reduce("sums", sum).To(out) }),
	"forever-afresh":  of(func(s numbers) { s.GroupByKey().Forever(stream.EveryRecords(3)).Afresh().Reduce("sums", sum).To(out) }),
	"forever-period": of(func(s numbers) {
		s.GroupByKey().Forever(stream.EveryRecords(3), stream.EveryPeriod(millis(10))).Count("counts").To(out)
	}),
	"forever-both": of(func(s numbers) {
		s.GroupByKey().Forever(stream.EveryPeriod(millis(10))).Aggregate("list", func() []int64 { return []int64{0} },
			func(a []int64, n int64) []int64 { return append(a, n) }).
			Map(func(a []int64) string { return strings.ReplaceAll(fmt.Sprint(a), " ", ",") }).To(words)
	}),
	"cumulative-final": cumulativeOver(func(w stream.Cumulative[string, int64]) numbers { return w.Reduce("sums", sum).Final() }),
	"cumulative-count": cumulativeOver(func(w stream.Cumulative[string, int64]) numbers { return w.Count("counts").Final() }),
	"cumulative-aggregate": cumulativeOver(func(w stream.Cumulative[string, int64]) numbers {
		return w.Aggregate("max", func() int64 { return -1000 }, func(a, n int64) int64 { return max(a, n) }).Final()
	}),
	"cumulative-updates": cumulativeOver(func(w stream.Cumulative[string, int64]) numbers { return w.Reduce("sums", sum).Updates() }),
	"cumulative-both": of(func(s numbers) {
		zero := func() []int64 { return nil }
		add := func(a []int64, n int64) []int64 { return append(a, n) }
		t := s.GroupByKey().Cumulative(window.Cumulative(millis(10), window.Tumbling(millis(30)))).Aggregate("lists", zero, add)
		lists(t).To(words)
	}),
	"sliding-both": of(func(s numbers) {
		zero := func() []int64 { return nil }
		add := func(a []int64, n int64) []int64 { return append(a, n) }
		join := func(a, b []int64) []int64 { return append(a, b...) }
		t := s.GroupByKey().Sliding(window.Sliding(millis(10))).AggregateMerged("lists", zero, add, join)
		lists(t).To(words)
	}),
}

// slidingOver applies 10 ms sliding windows with a 3 ms grace period to topic in.
func slidingOver(build func(stream.Sliding[string, int64]) numbers) func() *stream.Topology {
	return of(func(s numbers) {
		w := s.GroupByKey().Sliding(window.Sliding(millis(10)).Grace(millis(3)))
		build(w).SelectKeyRecord(stream.WindowKey).To(windowed)
		w.Late().To(late)
	})
}

// cumulativeOver applies 30 ms cumulative windows with 10 ms steps and a 5 ms grace period to topic in.
func cumulativeOver(build func(stream.Cumulative[string, int64]) numbers) func() *stream.Topology {
	return of(func(s numbers) {
		w := s.GroupByKey().Cumulative(window.Cumulative(millis(10), window.Tumbling(millis(30))).Grace(millis(5)))
		build(w).SelectKeyRecord(stream.WindowKey).To(windowed)
		w.Late().To(late)
	})
}

// lists formats a table's updates and final results. It clears each emitted list, to detect aliasing with state.
func lists(t stream.WindowedTable[string, []int64]) stream.Stream[string, string] {
	text := func(kind string) func(stream.Record[string, []int64]) string {
		return func(r stream.Record[string, []int64]) string {
			text := fmt.Sprintf("%s:%s=%s", kind, windowText(stream.WindowKey(r)), strings.ReplaceAll(fmt.Sprint(r.Value), " ", ","))
			clear(r.Value)
			return text
		}
	}
	return t.Updates().MapRecord(text("now")).Merge(t.Final().MapRecord(text("final")))
}
