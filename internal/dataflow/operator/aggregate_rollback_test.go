package operator

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

type intSet = map[int]int

func addToSet(s intSet, v int, _ int64, _ bool) intSet {
	if s[v]++; v < 0 {
		panic("negative")
	}
	return s
}

func TestGuardIsNilWhenNoRollbackIsNeeded(t *testing.T) {
	require.Nil(t, NewGuard[int, intSet](&flow.Policy{}, nil, false))
	require.Nil(t, NewGuard[int, int](&flow.Policy{Action: flow.Skip, Retry: 2}, nil, true))
}

func TestGuardCostIsAmortized(t *testing.T) {
	const records = 20_000
	r, g := newFixture(t), NewGuard[int, intSet](&flow.Policy{Action: flow.Skip}, nil, false)
	copied, copySet := 0, g.copyAggregate
	g.copyAggregate = func(s intSet) (intSet, int) {
		copied += len(s)
		return copySet(s)
	}
	set := intSet{}
	for i := range 2 * records {
		set = g.Add(&r.ctx, "k", &set, addToSet, i%records, true)
	}
	require.Less(t, copied, 10*records)
	require.Less(t, len(g.logs["k"].calls), records)

	want := maps.Clone(set)
	require.PanicsWithValue(t, "negative", func() { g.Add(&r.ctx, "k", &set, addToSet, -1, true) })
	require.True(t, maps.Equal(want, set))
	require.NoError(t, r.ctx.Err)
}

func TestFailedReplayAbortsTheTransaction(t *testing.T) {
	r, g := newFixture(t), NewGuard[int, intSet](&flow.Policy{Action: flow.Skip}, nil, false)
	set, sign := intSet{}, 1
	for i := range 1000 {
		set[i] = 1
	}
	flaky := func(s intSet, v int, ms int64, existed bool) intSet { return addToSet(s, sign*v, ms, existed) }
	set = g.Add(&r.ctx, "k", &set, flaky, 1, true)
	sign = -1
	require.Panics(t, func() { g.Add(&r.ctx, "k", &set, flaky, 2, true) })
	require.ErrorContains(t, r.ctx.Err, "cannot roll back the aggregate")
	require.True(t, flow.IsTransient(r.ctx.Err))
}
