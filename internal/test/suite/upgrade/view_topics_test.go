package upgrade

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// createInternal creates topics as an administrator does for an application that may not.
func (b bank) createInternal(changelog string, repartitions ...string) {
	kafkatest.CreateTopic(b.t, b.addrs, "shop-"+changelog+"-changelog", 1, map[string]string{"cleanup.policy": "compact"})
	for _, name := range repartitions {
		kafkatest.CreateTopic(b.t, b.addrs, "shop-"+name+"-repartition", 1, map[string]string{"retention.ms": "-1"})
	}
}

func (b bank) deleteTopics(names ...string) {
	deleted, err := kadm.NewClient(kafkatest.NewClient(b.t, b.addrs)).DeleteTopics(b.t.Context(), names...)
	require.NoError(b.t, errors.Join(err, deleted.Error()))
}

func TestSumIsNewAlthoughItsTopicsExist(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.run(tableOnly)
	b.createInternal("total", "all")
	b.set(orders, "bob", 5)
	b.set(orders, "cy", 5)
	b.set(orders, "ann", 30)
	b.refuses(summed, "store total starts empty, so it would lack what is already in store orders")
}

func TestSumWithExistingTopicsAddedToAnEmptyTable(t *testing.T) {
	b := newBank(t)
	b.run(tableOnly)
	b.createInternal("total", "all")
	b.set(orders, "ann", 30)
	require.Equal(t, "30", b.run(summed))
}

func TestTableIsNewAlthoughItsChangelogExists(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.run(plainTotals)
	b.createInternal("orders")
	b.refuses(func(top *stream.Topology) { plainTotals(top); tableOnly(top) }, "store orders would lack the rows")
}

// An empty sum of a table with rows is right if no row passes its filter.
func TestEmptySumSurvivesTheLossOfTheInventory(t *testing.T) {
	b := newBank(t)
	small := func(top *stream.Topology) { sum(top.Table(orders).Filter(func(n int64) bool { return n < 50 })) }
	b.set(orders, "ann", 100)
	b.run(small)
	b.deleteTopics("shop-weir-inventory")
	b.set(orders, "ann", 30)
	require.Equal(t, "30", b.run(small))
}

func TestSumThatReturnsWithoutItsChangelog(t *testing.T) {
	b := newBank(t)
	other := func(top *stream.Topology) { top.Table(more) }
	both := func(top *stream.Topology) { other(top); summed(top) }
	b.set(more, "ann", 1)
	b.set(orders, "ann", 100)
	b.run(both)
	b.run(other, "orders", "total")
	b.deleteTopics("shop-total-changelog")
	b.refuses(both, "store total starts empty, so it would lack what is already in store orders")
	b.createInternal("total")
	b.refuses(both, "store total starts empty, so it would lack what is already in store orders")
}
