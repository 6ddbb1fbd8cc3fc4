package dataflow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type basket = map[string]int64

// addBaskets keeps and changes its second argument, which it owns.
func addBaskets(a, b basket) basket {
	for item, n := range a {
		b[item] += n
	}
	return b
}

func apples(b basket) int64 { return b["apples"] }
func emptyBasket() basket   { return basket{} }

func sumBaskets(s stream.Stream[string, basket]) {
	s.Repartition("by-shop").GroupByKey().AggregateCombined("total", emptyBasket, addBaskets, addBaskets).Updates().Map(apples).To(sums)
}

func TestAddFunctionSharesNoValueWithAnotherBranch(t *testing.T) {
	top := stream.New("app")
	baskets := top.Stream(in).Map(func(n int64) basket { return basket{"apples": n} })
	sumBaskets(baskets)
	baskets.Map(func(b basket) int64 { defer clear(b); return apples(b) }).To(other)
	d := streamtest.New(t, top, streamtest.Partitions(1), streamtest.CommitEvery(100))
	for _, n := range []int64{1, 2, 4} {
		d.Send(in, "a", n, minute(1))
	}
	require.Equal(t, []int64{1, 2, 4}, d.Values(other))
	require.Equal(t, map[string]int64{"a": 7}, d.Latest(sums))
}
