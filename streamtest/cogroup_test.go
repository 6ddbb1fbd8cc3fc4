package streamtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestCogroupedTopicsAreCopartitioned(t *testing.T) {
	sharing := func(left, right numbers) {
		left.GroupByKey().Cogroup(sum).With(right.GroupByKey(), sum).Aggregate("both", func() int64 { return 0 }).Updates().To(out)
	}
	start := func(top *stream.Topology) string {
		return streamtest.Failure(t, func(t testing.TB) {
			streamtest.New(t, top, streamtest.Partitions(4, "in"), streamtest.Partitions(3, "other"))
		})
	}
	top := stream.New("app")
	sharing(top.Stream(in), top.Stream(other))
	require.Contains(t, start(top), "the input topics of store both are not co-partitioned")

	top = stream.New("app")
	sharing(top.Stream(in).Repartition("again"), top.Stream(other))
	require.Empty(t, start(top))
}

// With returns a new Cogrouped and leaves its receiver unchanged.
func TestCogroupedIsImmutable(t *testing.T) {
	top := func() *stream.Topology {
		top := stream.New("app")
		none := func() int64 { return 0 }
		one := top.Stream(in).GroupByKey().Cogroup(sum)
		two := one.With(top.Stream(other).GroupByKey(), sum)
		three := one.With(top.Stream(odd).GroupByKey(), func(a, n int64) int64 { return a - n })
		two.Aggregate("two", none).Updates().To(out)
		three.Aggregate("three", none).Updates().To(late)
		return top
	}
	runStepVariants(t, top, func(t *testing.T, d *streamtest.Driver) {
		d.Send(in, "k", 1, at(0))
		d.Send(other, "k", 10, at(1))
		d.Send(odd, "k", 100, at(2))
		require.Equal(t, map[string]int64{"k": 11}, d.Latest(out))
		require.Equal(t, map[string]int64{"k": -99}, d.Latest(late))
	})
}

// Sums of several inputs are the same in whatever order these are read.
func TestCogroupInAnyOrder(t *testing.T) {
	top := func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).GroupByKey().Cogroup(sum).With(top.Stream(other).GroupByKey(), func(a, n int64) int64 { return a + 100*n }).
			Aggregate("both", func() int64 { return 0 }).Updates().To(out)
		return top
	}
	latest := func(d *streamtest.Driver) any { return d.Latest(out) }
	streamtest.Shuffle(t, top, sendAll(in, other), latest, streamtest.Cases(40))
}
