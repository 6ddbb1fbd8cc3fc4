package aggregate_test

import (
	"cmp"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/serde"
)

type event struct{ N, At int64 }

func (e event) number() int64 { return e.N }

type all struct {
	Sum                   int64
	Mean                  aggregate.Mean
	Min, Max, First, Last aggregate.Pick[int64]
	Top                   aggregate.Ranking[event, int64]
	Some                  aggregate.List[event]
}

const limit = 3

func itself(e event) event { return e }

var ofAll = aggregate.All(
	aggregate.Into(func(a *all) *int64 { return &a.Sum }, aggregate.Sum(event.number)),
	aggregate.Into(func(a *all) *aggregate.Mean { return &a.Mean }, aggregate.Average(event.number)),
	aggregate.Into(func(a *all) *aggregate.Pick[int64] { return &a.Min }, aggregate.Min(event.number)),
	aggregate.Into(func(a *all) *aggregate.Pick[int64] { return &a.Max }, aggregate.Max(event.number)),
	aggregate.Into(func(a *all) *aggregate.Pick[int64] { return &a.First }, aggregate.First(event.number)),
	aggregate.Into(func(a *all) *aggregate.Pick[int64] { return &a.Last }, aggregate.Last(event.number)),
	aggregate.Into(func(a *all) *aggregate.Ranking[event, int64] { return &a.Top }, aggregate.Top(limit, itself, event.number)),
	aggregate.Into(func(a *all) *aggregate.List[event] { return &a.Some }, aggregate.Collect(limit, itself)),
)

// reference computes the expected aggregates directly from a list of events.
func reference(events []event) (a all) {
	pick := func(from []event, better func(a, b event) int) (p aggregate.Pick[int64]) {
		if len(from) > 0 {
			e := slices.MinFunc(from, better)
			p = aggregate.Pick[int64]{Value: e.N, Time: time.UnixMilli(e.At).UTC()}
		}
		return p
	}
	byTime := func(a, b event) int { return cmp.Compare(a.At, b.At) }
	for _, e := range events {
		a.Sum += e.N
		a.Mean.Count++
	}
	a.Mean.Sum = float64(a.Sum)
	a.Min = pick(events, func(a, b event) int { return cmp.Or(cmp.Compare(a.N, b.N), byTime(a, b)) })
	a.Max = pick(events, func(a, b event) int { return cmp.Or(cmp.Compare(b.N, a.N), byTime(a, b)) })
	a.First = pick(events, byTime)
	latest := slices.Clone(events)
	slices.Reverse(latest)
	a.Last = pick(latest, func(a, b event) int { return byTime(b, a) })
	ranked := slices.Clone(events)
	slices.SortStableFunc(ranked, func(a, b event) int { return cmp.Compare(b.N, a.N) })
	for _, e := range ranked[:min(limit, len(ranked))] {
		a.Top.Places = append(a.Top.Places, aggregate.Place[event, int64]{Value: e, Score: e.N})
	}
	a.Some.Values = append(a.Some.Values, events[:min(limit, len(events))]...)
	a.Top.Dropped = int64(max(0, len(events)-limit))
	a.Some.Dropped = a.Top.Dropped
	return a
}

func folded(from all, events []event) all {
	for _, e := range events {
		from = ofAll.Add(from, e, e.At)
	}
	return from
}

// The result must not depend on how the values are split and merged, or on serialization in between.
func TestAggregatesMatchReference(t *testing.T) {
	stored, err := serde.Default[all]()
	require.NoError(t, err)
	rapid.Check(t, func(t *rapid.T) {
		event := rapid.Custom(func(t *rapid.T) event {
			return event{rapid.Int64Range(-4, 4).Draw(t, "n"), rapid.Int64Range(-3, 3).Draw(t, "at")}
		})
		parts := rapid.SliceOfN(rapid.SliceOfN(event, 0, 6), 1, 4).Draw(t, "parts")
		together := folded(all{}, parts[0])
		for _, part := range parts[1:] {
			other := folded(all{}, part)
			joined := ofAll.Join(together, other)
			require.Equal(t, reference(part), other, "Join must not modify its argument")
			require.Equal(t, joined, ofAll.Merge(together, other))
			together = joined
			if rapid.Bool().Draw(t, "stored") {
				data, err := stored.Append(nil, together)
				require.NoError(t, err)
				together, err = stored.Decode(data)
				require.NoError(t, err)
			}
		}
		require.Equal(t, reference(slices.Concat(parts...)), together)
	})
}

func TestFailedValueChangesNoField(t *testing.T) {
	type two struct {
		Some aggregate.List[int64]
		Sum  int8
	}
	self := func(n int64) int64 { return n }
	a := aggregate.All(
		aggregate.Into(func(t *two) *aggregate.List[int64] { return &t.Some }, aggregate.Collect(9, self)),
		aggregate.Into(func(t *two) *int8 { return &t.Sum }, aggregate.Sum(func(n int64) int8 { return int8(n) })),
	)
	sum := a.Add(a.Add(two{}, 100, 0), 20, 0)
	require.PanicsWithError(t, "the sum of 120 and 8 overflows int8", func() { a.Add(sum, 8, 0) })
	want := two{Some: aggregate.List[int64]{Values: []int64{100, 20, 7}}, Sum: 127}
	require.Equal(t, want, a.Add(sum, 7, 0))
	require.False(t, a.Inverse())
}

func TestSumOverflow(t *testing.T) {
	sum := aggregate.Sum(func(n int64) int64 { return n })
	for _, c := range [][2]int64{{math.MaxInt64, 1}, {1, math.MaxInt64}, {math.MinInt64, -1}, {-1, math.MinInt64}} {
		require.Panics(t, func() { sum.Add(c[0], c[1], 0) }, "%v", c)
	}
	require.Panics(t, func() { sum.Remove(math.MinInt64, 1) })
	require.Panics(t, func() { sum.Remove(0, math.MinInt64) })
	require.EqualValues(t, -1, sum.Add(math.MaxInt64, math.MinInt64, 0))
	require.EqualValues(t, 5, sum.Remove(sum.Add(5, math.MaxInt64-5, 0), math.MaxInt64-5))
	unsigned := aggregate.Sum(func(n uint8) uint8 { return n })
	require.Panics(t, func() { unsigned.Add(255, 1, 0) })
	require.EqualValues(t, 255, unsigned.Add(254, 1, 0))
	floats := aggregate.Sum(func(n float64) float64 { return n })
	require.True(t, math.IsInf(floats.Add(math.MaxFloat64, math.MaxFloat64, 0), 1))
	require.True(t, math.IsNaN(floats.Add(1, math.NaN(), 0)))
}

func TestNaN(t *testing.T) {
	self := func(n float64) float64 { return n }
	least, nan := aggregate.Min(self), math.NaN()
	p := least.Add(aggregate.Pick[float64]{}, nan, 1)
	require.False(t, p.Found())
	p = least.Add(least.Add(p, 3, 2), nan, 3)
	require.Equal(t, aggregate.Pick[float64]{Value: 3, Time: time.UnixMilli(2).UTC()}, p)
	top := aggregate.Top(2, self, self)
	r := top.Add(top.Add(top.Add(aggregate.Ranking[float64, float64]{}, nan, 0), math.Inf(-1), 0), 1, 0)
	require.Equal(t, []aggregate.Place[float64, float64]{{Value: 1, Score: 1}, {Value: math.Inf(-1), Score: math.Inf(-1)}}, r.Places)
	require.True(t, math.IsNaN(aggregate.Mean{}.Value()))
}

func TestInvalidAggregates(t *testing.T) {
	count := aggregate.Count[int]()
	type pair struct{ A, B int64 }
	a := aggregate.Into(func(p *pair) *int64 { return &p.A }, count)
	behind := aggregate.Into(func(p **pair) *int64 { return &(*p).A }, count)
	for want, err := range map[string]error{
		"the aggregate is uninitialized":         aggregate.Aggregate[int, int]{}.Err(),
		"the aggregate is incomplete":            aggregate.New(aggregate.Definition[int, int, int]{}).Err(),
		"a function argument is nil":             aggregate.Min[int, int](nil).Err(),
		"two aggregates write to the same field": aggregate.All(a, a).Err(),
		"All requires at least one aggregate":    aggregate.All[int, int]().Err(),
		"size limit 0: must be at least 1":       aggregate.Collect(0, func(n int) int { return n }).Err(),
		"panicked on a zero":                     aggregate.All(behind).Err(),
	} {
		require.ErrorContains(t, err, want)
	}
	require.NoError(t, aggregate.All(a, aggregate.Into(func(p *pair) *int64 { return &p.B }, count)).Err())
	require.True(t, aggregate.All(a).Inverse())
}
