package upgrade

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// totals counts orders by customer, downstream of a repartition topic.
func totals(opts ...stream.TopicOption) *stream.Topology {
	top := stream.New("totals")
	top.Stream(orders).SelectKeyRecord(func(r stream.Record[string, int64]) string { return r.Key }).Repartition("by-customer", opts...).
		GroupByKey().Count("orders").Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	return top
}

// An existing repartition topic keeps its partition count when the source grows. Asking for another count is refused, and leaves the
// state intact.
func TestSourceGrowsStepByStep(t *testing.T) {
	addrs, dir := kafkatest.Fake(t).ListenAddrs(), t.TempDir()
	kafkatest.CreateTopic(t, addrs, orders.Name, 2, nil)
	kafkatest.CreateTopic(t, addrs, sums.Name, 1, nil)
	order := func(partition int32) {
		t.Helper()
		r := amount(orders.Name, 1, 1)
		r.Partition = partition
		kafkatest.Produce(t, addrs, r)
	}
	counted := func(want string, opts ...stream.TopicOption) {
		t.Helper()
		_, err := run(t, addrs, totals(opts...), dir)
		require.NoError(t, err)
		require.Equal(t, want, last(t, addrs)["ann"])
	}
	order(0)
	counted("1")
	order(1)
	counted("2", stream.Partitions(2)) // the current partition count

	_, err := kadm.NewClient(kafkatest.NewClient(t, addrs)).CreatePartitions(t.Context(), 2, orders.Name)
	require.NoError(t, err)
	order(3)
	_, err = run(t, addrs, totals(stream.Partitions(4)), dir)
	require.ErrorContains(t, err, "a source's partition count has changed")
	counted("3")
	order(2)
	counted("4", stream.Partitions(2))
}

// A new repartition topic takes the kept count of the one that it must be co-partitioned with, not the count of its own writers.
func TestNewInputFollowsKeptPartitionCount(t *testing.T) {
	addrs, dir := kafkatest.Fake(t).ListenAddrs(), t.TempDir()
	more := stream.NewTopic("more-orders", orders.Key, orders.Value)
	kafkatest.CreateTopic(t, addrs, orders.Name, 2, nil)
	kafkatest.CreateTopic(t, addrs, more.Name, 3, nil)
	kafkatest.CreateTopic(t, addrs, sums.Name, 1, nil)
	kafkatest.Produce(t, addrs, amount(orders.Name, 1, 1), amount(more.Name, 1, 1))
	_, err := run(t, addrs, totals(), dir)
	require.NoError(t, err)
	_, err = kadm.NewClient(kafkatest.NewClient(t, addrs)).CreatePartitions(t.Context(), 2, orders.Name)
	require.NoError(t, err)

	top := stream.New("totals")
	top.Stream(orders).Repartition("by-customer").Merge(top.Stream(more).Repartition("more-by-customer")).
		GroupByKey().Count("orders").Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	_, err = run(t, addrs, top, dir)
	require.NoError(t, err)
	require.Equal(t, "2", last(t, addrs)["ann"])
}
