package saga_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type Order struct {
	Item    string
	Cents   int64
	Receipt string
}

func (o Order) item() string { return o.Item }
func (o Order) cents() int64 { return o.Cents }

func withReceipt(o Order, data []byte) (Order, error) {
	err := json.Unmarshal(data, &o.Receipt)
	return o, err
}

var (
	orders    = stream.NewTopic("orders", serde.String, serde.JSON[Order]())
	reserves  = stream.NewTopic("reserves", serde.String, serde.String)
	releases  = stream.NewTopic("releases", serde.String, serde.String)
	charges   = stream.NewTopic("charges", serde.String, serde.JSON[int64]())
	shipments = stream.NewTopic("shipments", serde.String, serde.JSON[Order]())
	replies   = stream.NewTopic("checkout-replies", serde.String, serde.Bytes)
	statuses  = stream.NewTopic("statuses", serde.String, serde.JSON[saga.Status[Order]]())
)

func newCheckout() saga.Saga[Order] {
	checkout := saga.Saga[Order]{Name: "checkout", Replies: "checkout-replies", Steps: []saga.Step[Order]{
		{Name: "reserve", Do: saga.Send(reserves, Order.item), Undo: saga.Send(releases, Order.item)},
		{Name: "charge", Do: saga.Send(charges, Order.cents), Apply: withReceipt, Pivot: true},
		{Name: "ship", Do: saga.Send(shipments, stream.Identity[Order]), Timeout: time.Hour},
	}}
	return checkout
}

func topologyOf(checkout saga.Saga[Order]) *stream.Topology {
	top := stream.New("shop")
	checkout.Run(top, top.Stream(orders)).To(statuses)
	return top
}

func Example() {
	d := streamtest.New(&testing.T{}, topologyOf(newCheckout()))
	answer := func(topic string, result error) {
		for _, r := range d.ReceivedBytes(topic) {
			command, _ := saga.CommandOf(r.Headers)
			d.Send(replies, command.Key, command.Reply(nil, result), r.Time)
		}
	}

	d.Send(orders, "order-1", Order{Item: "pen", Cents: 250}, time.Now())
	answer("reserves", nil)
	answer("charges", stream.Permanent(errors.New("card declined")))
	answer("releases", nil)

	status := d.Latest(statuses)["order-1"]
	fmt.Println(status.Phase, "because", status.Reason)
	// Output: compensated because step charge was refused: card declined
}
