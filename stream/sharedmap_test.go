package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

func TestBuildChecksSharedStores(t *testing.T) {
	for want, describe := range map[string]func(top *stream.Topology){
		"sharedmap_test.go:16: store rates: no processor uses this shared store": func(top *stream.Topology) {
			top.SharedMap[string, int64]("rates")
			top.Stream(orders).To(totals)
		},
		"store rates: invalid TTL -1s": func(top *stream.Topology) {
			using(top, top.SharedMap[string, int64]("rates", state.TTL(-time.Second)))
		},
		"the shared store belongs to another topology": func(top *stream.Topology) {
			using(top, stream.New("other").SharedMap[string, int64]("rates"))
		},
		`count rates: the name "rates" is already used by the store`: func(top *stream.Topology) {
			using(top, top.SharedMap[string, int64]("rates"))
			top.Stream(orders).GroupByKey().Count("rates").Updates().To(totals)
		},
		"process p: the key was changed by SelectKey": func(top *stream.Topology) {
			rates := top.SharedMap[string, int64]("rates")
			top.Stream(orders).SelectKey(text).Process("p", declaring(func(op *stream.Operator) { op.Shared(rates) })).To(totals)
		},
		"the input topics are not co-partitioned because their partitioners differ": func(top *stream.Topology) {
			rates := top.SharedMap[string, int64]("rates")
			using(top, rates)
			top.Stream(totals.PartitionBy("length", byLength)).
				Process("q", declaring(func(op *stream.Operator) { op.Shared(rates) })).To(orders)
		},
	} {
		t.Run(want, func(t *testing.T) {
			top := stream.New("app")
			describe(top)
			require.ErrorContains(t, build(t, top), want)
		})
	}
	top := stream.New("app")
	using(top, top.SharedMap[string, int64]("rates"))
	require.NoError(t, build(t, top))
}

func using(top *stream.Topology, rates stream.SharedMap[string, int64]) {
	top.Stream(orders).Process("p", declaring(func(op *stream.Operator) { op.Shared(rates) })).To(totals)
}
