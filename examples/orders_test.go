//go:build !race

package examples_test

import (
	"bufio"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/orders"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var opening = time.Date(2026, 5, 1, 9, 0, 0, 0, time.UTC)

func at(minutes int) time.Time { return opening.Add(time.Duration(minutes) * time.Minute) }

var (
	ann = orders.Customer{ID: "c1", Name: "Ann"}
	bob = orders.Customer{ID: "c2", Name: "Bob"}
)

func order(id string, c orders.Customer, minutes int) orders.Order {
	return orders.Order{ID: id, Customer: c.ID, Cents: 500, At: at(minutes)}
}

func payment(order string, minutes int) orders.Payment {
	return orders.Payment{Order: order, Method: "card", At: at(minutes)}
}

// Variants checks that restarts and failures do not change the results.
func TestOrders(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		d := streamtest.New(t, orders.Topology(), streamtest.Partitions(2), vary)
		place := func(o orders.Order) { d.Send(orders.Orders, o.ID, o, o.At) }
		pay := func(p orders.Payment) { d.Send(orders.Payments, p.Order, p, p.At) }
		d.Send(orders.Customers, ann.ID, ann, at(-10))

		first := order("1", ann, 0)
		place(first)
		pay(payment("1", 1))
		pay(payment("1", 1)) // duplicate
		receipt := orders.Receipt{Order: first, Method: "card", Name: "Ann"}
		require.Equal(t, []orders.Receipt{receipt}, d.Values(orders.Receipts))
		require.Equal(t, map[string]orders.Receipt{"1": receipt}, d.Latest(orders.Addressed))

		d.Send(orders.Customers, ann.ID, orders.Customer{ID: ann.ID, Name: "Anna"}, at(2))
		require.Empty(t, d.Values(orders.Receipts), "a table update does not re-emit a stream-table join result")
		receipt.Name = "Anna"
		require.Equal(t, map[string]orders.Receipt{"1": receipt}, d.Latest(orders.Addressed))

		place(order("2", bob, 3))
		pay(payment("3", 4))
		pay(payment("2", 64))
		require.Empty(t, d.Values(orders.Unpaid))
		d.Advance(at(200))
		require.Equal(t, []orders.Order{order("2", bob, 3)}, d.Values(orders.Unpaid), "its payment was a minute too late")
		require.ElementsMatch(t, []orders.Payment{payment("3", 4), payment("2", 64)}, d.Values(orders.Strays))
	})
}

// The results do not depend on topic interleaving or duplicates. Customers are sent first, because the stream-table
// join uses the name that is current at processing time.
func TestOrdersInAnyOrder(t *testing.T) {
	tier.Integration(t, "runs the job in many input orders")
	streamtest.Shuffle(t, orders.Topology, func(in *streamtest.Input) {
		in.Send(orders.Customers, ann.ID, ann, at(0))
		in.Send(orders.Customers, bob.ID, bob, at(0))
		in.Then()
		for _, o := range []orders.Order{order("1", ann, 0), order("2", bob, 3), order("3", bob, 5), order("4", ann, 80)} {
			in.Send(orders.Orders, o.ID, o, o.At)
		}
		for _, p := range []orders.Payment{payment("1", 1), payment("9", 2), payment("2", 63), payment("3", 66), payment("4", 80)} {
			in.Send(orders.Payments, p.Order, p, p.At)
		}
		in.Advance(at(200))
	}, func(d *streamtest.Driver) any {
		return []any{d.Received(orders.Receipts), d.Received(orders.Unpaid), d.Received(orders.Strays), d.Latest(orders.Addressed)}
	}, streamtest.Partitions(2), streamtest.Duplicates())
}

// The sample data yields results on every output topic.
func TestSamples(t *testing.T) {
	d := streamtest.New(t, orders.Topology())
	send(t, d, orders.Customers, func(c orders.Customer) string { return c.ID })
	send(t, d, orders.Orders, orders.Order.Identity)
	send(t, d, orders.Payments, func(p orders.Payment) string { return p.Order })
	d.Finish()
	names := map[string]string{}
	for id, r := range d.Latest(orders.Receipts) {
		names[id] = r.Name
	}
	require.Equal(t, map[string]string{"o1": "Ann Baker", "o3": "Bob Baker", "o4": "", "o5": "Ann Baker"}, names)
	require.Len(t, d.Values(orders.Unpaid), 1)
	require.Len(t, d.Values(orders.Strays), 2)
}

func send[V any](t *testing.T, d *streamtest.Driver, topic stream.Topic[string, V], key func(V) string) {
	f, err := os.Open("orders/data/" + topic.Name + ".jsonl")
	require.NoError(t, err)
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		var v V
		require.NoError(t, json.Unmarshal(s.Bytes(), &v))
		d.Send(topic, key(v), v, opening)
	}
}
