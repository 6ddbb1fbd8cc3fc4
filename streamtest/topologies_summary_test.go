package streamtest_test

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/aggregate/sketch"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func init() { maps.Copy(topologies, summaryTopologies) }

// A summary holds one result of each built-in aggregate.
type summary struct {
	N, Sum      int64
	Mean        aggregate.Mean
	Min, Max    aggregate.Pick[int64]
	First, Last aggregate.Pick[int64]
	Top         aggregate.Ranking[int64, int64]
	Some        aggregate.List[int64]
	Distinct    sketch.Set
	Quantiles   sketch.Quantiles
}

// summaryOfAll panics on 0 in its last aggregate, after the others have succeeded.
var summaryOfAll = aggregate.All(
	aggregate.Into(func(s *summary) *int64 { return &s.N }, aggregate.Count[int64]()),
	aggregate.Into(func(s *summary) *int64 { return &s.Sum }, aggregate.Sum(itself)),
	aggregate.Into(func(s *summary) *aggregate.Mean { return &s.Mean }, aggregate.Average(itself)),
	aggregate.Into(func(s *summary) *aggregate.Pick[int64] { return &s.Min }, aggregate.Min(itself)),
	aggregate.Into(func(s *summary) *aggregate.Pick[int64] { return &s.Max }, aggregate.Max(itself)),
	aggregate.Into(func(s *summary) *aggregate.Pick[int64] { return &s.First }, aggregate.First(itself)),
	aggregate.Into(func(s *summary) *aggregate.Pick[int64] { return &s.Last }, aggregate.Last(itself)),
	aggregate.Into(func(s *summary) *aggregate.Ranking[int64, int64] { return &s.Top }, aggregate.Top(2, itself, itself)),
	aggregate.Into(func(s *summary) *aggregate.List[int64] { return &s.Some }, aggregate.Collect(2, itself)),
	aggregate.Into(func(s *summary) *sketch.Set { return &s.Distinct }, sketch.Distinct(digits)),
	aggregate.Into(func(s *summary) *sketch.Quantiles { return &s.Quantiles },
		sketch.Distribution(func(n int64) float64 { return float64(n) + 0*float64(1/n) })),
)

func itself(n int64) int64 { return n }

func (s summary) String() string {
	scores := []int64{}
	for _, p := range s.Top.Places {
		scores = append(scores, p.Score)
	}
	return fmt.Sprintf("n%d/sum%d/mean%g/min%d/max%d/first%d/last%d/top%d+%d/some%d+%d/distinct%d/median%.0f",
		s.N, s.Sum, s.Mean.Value(), s.Min.Get(), s.Max.Get(), s.First.Get(), s.Last.Get(), scores, s.Top.Dropped, s.Some.Values, s.Some.Dropped,
		s.Distinct.Count(), s.Quantiles.At(0.5))
}

var summaryTopologies = map[string]func() *stream.Topology{
	"summarize": of(func(s numbers) {
		s.OnError(stream.Skip()).GroupByKey().Summarize("all", summaryOfAll).Updates().Map(summary.String).To(words)
	}),
	"summarize-windows": of(func(s numbers) {
		s.OnError(stream.Skip()).GroupByKey().Windowed(window.Hopping(millis(10), millis(5))).Summarize("all", summaryOfAll).Final().
			MapRecord(showSummary).To(words)
	}),
	"summarize-sessions": of(func(s numbers) {
		s.OnError(stream.Skip()).GroupByKey().Sessions(window.Gap(millis(5)).Grace(millis(20))).Summarize("all", summaryOfAll).Final().
			MapRecord(showSummary).To(words)
	}),
	"summarize-table": ofTable(func(t numberTable) {
		t.GroupBy("by-digits", digits).Summarize("means", aggregate.Average(itself)).
			Map(func(m aggregate.Mean) string { return fmt.Sprint(m.Sum, "/", m.Count) }).Updates().To(words)
	}),
	"sum-skip": of(func(s numbers) {
		s.OnError(stream.Skip()).GroupByKey().Summarize("sums", aggregate.Sum(itself)).Updates().To(out)
	}),
}

func showSummary(r stream.Record[string, summary]) string {
	return fmt.Sprintf("[%d,%d)%v", r.Window.StartMs(), r.Window.EndMs(), r.Value)
}
