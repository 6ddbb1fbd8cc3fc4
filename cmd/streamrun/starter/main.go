// Command starter sums each customer's orders per hour. To run it on the sample input:
//
//	streamrun dev . --once --load 'orders=orders.jsonl?key=customer'
package main

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// An Order is a record of the input.
type Order struct {
	Customer string    `json:"customer"`
	Cents    int64     `json:"cents"`
	At       time.Time `json:"at"`
}

// A Total is the sum of one customer's orders in one hour.
type Total struct {
	Hour  time.Time `json:"hour"`
	Cents int64     `json:"cents"`
}

// Both topics are keyed by customer.
var (
	orders = stream.NewTopic("orders", serde.String, serde.JSON[Order]()).Timestamps(func(o Order) time.Time { return o.At })
	totals = stream.NewTopic("totals", serde.String, serde.JSON[Total]())
)

func main() { stream.Main(topology) }

func topology() *stream.Topology {
	// Orders may be five minutes out of order.
	eventTime := stream.Watermarks(watermark.Bounded(5 * time.Minute))

	// The names of the application and of the state store identify data in Kafka, so keep them once the job is deployed.
	top := stream.New("starter")
	top.Stream(orders, eventTime).
		Map(func(o Order) int64 { return o.Cents }).
		GroupByKey().
		Windowed(window.Tumbling(time.Hour)).
		Reduce("hourly", func(sum, cents int64) int64 { return sum + cents }).
		Final().
		MapRecord(func(r stream.Record[string, int64]) Total { return Total{Hour: r.Window.Start(), Cents: r.Value} }).
		To(totals)
	return top
}
