package upgrade

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type balances = stream.Table[string, int64]

// A bank runs releases of an application whose input is a table of balances.
type bank struct {
	t     *testing.T
	addrs []string
}

func newBank(t *testing.T) bank {
	t.Parallel()
	b := bank{t, kafkatest.Fake(t).ListenAddrs()}
	for _, topic := range []string{orders.Name, more.Name, sums.Name} {
		kafkatest.CreateTopic(t, b.addrs, topic, 1, nil)
	}
	return b
}

func (b bank) set(topic stream.Topic[string, int64], key string, n int64) {
	r := amount(topic.Name, n, 1)
	r.Key = []byte(key)
	produce(b.t, b.addrs, []*kgo.Record{r})
}

func (b bank) deploy(define func(*stream.Topology), drop ...string) (log string, err error) {
	top := stream.New("shop")
	define(top)
	return run(b.t, b.addrs, top, b.t.TempDir(), func(c *stream.Config) { c.DropState = drop })
}

// run deploys a release that must be accepted, and returns the total.
func (b bank) run(define func(*stream.Topology), drop ...string) string {
	b.t.Helper()
	_, err := b.deploy(define, drop...)
	require.NoError(b.t, err)
	return last(b.t, b.addrs)["total"]
}

// refuses deploys a release that must be refused with the text, and leave no trace.
func (b bank) refuses(define func(*stream.Topology), text string) {
	b.t.Helper()
	before := inventoryOf(b.t, b.addrs, "shop")
	_, err := b.deploy(define)
	require.ErrorContains(b.t, err, text)
	require.ErrorAs(b.t, err, new(*inventory.RefusedError))
	require.Equal(b.t, before, inventoryOf(b.t, b.addrs, "shop"))
}

// reset deletes what "streamrun reset" does.
func (b bank) reset() {
	admin := kadm.NewClient(kafkatest.NewClient(b.t, b.addrs))
	_, err := admin.DeleteTopics(b.t.Context(), append(inventoryOf(b.t, b.addrs, "shop").Names(), inventory.TopicOf("shop"))...)
	require.NoError(b.t, err)
	_, err = admin.DeleteGroup(b.t.Context(), "shop")
	require.NoError(b.t, err)
}

func sum(t balances) {
	t.GroupBy("all", func(int64) string { return "total" }).
		Reduce("total", func(a, b int64) int64 { return a + b }, func(a, b int64) int64 { return a - b }).
		Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
}

func tableOnly(top *stream.Topology) { top.Table(orders) }
func summed(top *stream.Topology)    { sum(top.Table(orders)) }

// Without the check, the sum subtracts the 100 that it has never added, and stays at -60.
func TestSumAddedToATableWithRows(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.set(orders, "dee", 1000)
	b.run(tableOnly)
	b.set(orders, "bob", 5)
	b.set(orders, "cy", 5)
	b.set(orders, "ann", 30)
	b.refuses(summed, "store total starts empty, so it would lack what is already in store orders")

	require.Equal(t, "40", b.run(func(top *stream.Topology) { sum(top.Table(orders).Updates().ToTable("copy")) }))
	b.reset()
	require.Equal(t, "1040", b.run(summed))
}

func TestSumAddedToAnEmptyTable(t *testing.T) {
	b := newBank(t)
	b.run(tableOnly)
	b.set(orders, "ann", 30)
	require.Equal(t, "30", b.run(summed))
}

func TestSumOfOtherRows(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.run(summed)
	b.refuses(func(top *stream.Topology) { sum(top.Table(orders).Filter(func(n int64) bool { return n < 50 })) },
		"store total is now derived from all(regroup(filter-table(orders))) but was from all(regroup(orders))")
	b.set(orders, "ann", 30)
	require.Equal(t, "30", b.run(summed))
}

func TestSumThatReturnsAfterARollback(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.run(summed)
	b.set(orders, "bob", 5)
	b.run(tableOnly, "total")
	b.refuses(summed, "store total has missed the changes of store orders since")
}

// A table and its sum miss nothing while no release reads their topic.
func TestSumThatReturnsWithItsTable(t *testing.T) {
	b := newBank(t)
	other := func(top *stream.Topology) { top.Table(more) }
	both := func(top *stream.Topology) { other(top); summed(top) }
	b.set(more, "ann", 1)
	b.set(orders, "ann", 100)
	b.run(both)
	b.set(orders, "ann", 30)
	b.set(more, "ann", 2)
	b.run(other, "orders", "total")
	require.Equal(t, "30", b.run(both))
}

func TestTableAddedForATopicThatWasRead(t *testing.T) {
	b := newBank(t)
	counted := func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().Count("counts").Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	}
	b.set(orders, "ann", 100)
	b.run(counted)
	b.set(orders, "bob", 5)
	b.refuses(func(top *stream.Topology) { counted(top); summed(top) },
		"store orders would lack the rows that the application has already read from topic orders")
	require.Equal(t, "5", b.run(func(top *stream.Topology) { counted(top); sum(top.Stream(orders).ToTable("recent")) }))
}

func TestFieldAddedToATable(t *testing.T) {
	b := newBank(t)
	produce(t, b.addrs, []*kgo.Record{{Topic: orders.Name, Key: []byte("total"), Value: []byte(`{"Amount":1,"Note":"rush"}`)}})
	b.run(func(top *stream.Topology) { top.Table(stream.NewTopic(orders.Name, serde.String, serde.JSON[order]())) })
	withNote := func(top *stream.Topology) {
		top.Table(stream.NewTopic(orders.Name, serde.String, serde.JSON[noted]())).Updates().Map(func(n noted) string { return n.Note }).To(sums)
	}
	b.refuses(withNote, `if no record that was read has the field, declare top.FromNow("orders", "Note")`)
	b.run(func(top *stream.Topology) { withNote(top); top.FromNow("orders", "Note") })
	b.run(withNote)
	b.reset()
	require.Equal(t, "rush", b.run(withNote))
}

func TestFieldAddedToAForeignKeyJoin(t *testing.T) {
	b := newBank(t)
	b.set(orders, "ann", 100)
	b.set(more, "rate", 2)
	rate := func(int64) string { return "rate" }
	b.run(func(top *stream.Topology) {
		top.Table(orders).JoinForeign("joined", top.Table(more), rate, func(l, r int64) order { return priced(l * r) }).Queried()
	})
	withNote := func(top *stream.Topology) {
		top.Table(orders).JoinForeign("joined", top.Table(more), rate, func(l, r int64) noted { return annotated(l * r) }).Queried()
	}
	b.refuses(withNote, `declare top.FromNow("joined", "Note")`)
	b.run(func(top *stream.Topology) { withNote(top); top.FromNow("joined", "Note") })
}
