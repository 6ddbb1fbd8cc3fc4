package streamtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestOnePartitionNeedsNoFurtherRepartition(t *testing.T) {
	in, other := stream.NewTopic("in", serde.String, serde.String), stream.NewTopic("other", serde.String, serde.String)
	out := stream.NewTopic("out", serde.String, serde.Int64)
	build := func(partitions int, merged bool) *stream.Topology {
		top := stream.New("words")
		s := top.Stream(in).Repartition("all", stream.Partitions(partitions))
		if merged {
			s = s.Merge(top.Stream(other))
		}
		s.SelectKey(func(word string) string { return word }).GroupByKey().Count("counts").Updates().To(out)
		return top
	}
	d := streamtest.New(t, build(1, false), streamtest.Partitions(3))
	for _, key := range []string{"a", "b", "c", "d"} {
		d.Send(in, key, "word", time.UnixMilli(1))
	}
	d.Restore(build(1, false), streamtest.Partitions(5))
	d.Send(in, "e", "word", time.UnixMilli(2))
	require.Equal(t, map[string]int64{"word": 5}, d.Latest(out))

	for _, top := range []*stream.Topology{build(2, false), build(1, true)} {
		require.Contains(t, streamtest.Failure(t, func(t testing.TB) { streamtest.New(t, top) }), "the key was changed by SelectKey")
	}
}
