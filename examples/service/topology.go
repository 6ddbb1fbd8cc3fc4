package main

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// An Order is keyed by its shop. Its event time is when the service accepted it.
type Order struct {
	ID      string `json:"id"` // chosen by the client, which may repeat a request
	Product string `json:"product"`
	Cents   int64  `json:"cents"`
}

// A Total sums orders.
type Total struct {
	Orders int64 `json:"orders"`
	Cents  int64 `json:"cents"`
}

func noTotal() Total                  { return Total{} }
func addOrder(t Total, o Order) Total { return Total{t.Orders + 1, t.Cents + o.Cents} }

var (
	orders   = stream.NewTopic("orders", serde.String, serde.JSON[Order]())
	accepted = stream.NewTopic("accepted-orders", serde.String, serde.JSON[Order]()) // each order once, for other services
)

const (
	// repeatWithin is how long a repeated order is recognized. It equals Kafka's default retention.
	repeatWithin = 7 * 24 * time.Hour
	// servedFor is how long after its end an hour can be queried, because only open windows are stored.
	servedFor = 24 * time.Hour
)

// sales is the topology, with the tables that the API reads.
type sales struct {
	top      *stream.Topology
	hourly   stream.WindowedTable[string, Total]
	products *stream.Table[string, Total] // nil in the first release
}

func newSales(withProducts bool) *sales {
	s := &sales{top: stream.New("sales")}
	unique := s.top.Stream(orders, stream.Watermarks(watermark.Bounded(time.Minute).Idle(time.Minute))).
		Deduplicate("order-ids", func(o Order) string { return o.ID }, repeatWithin)
	unique.To(accepted)
	s.hourly = unique.GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(servedFor)).Aggregate("hourly", noTotal, addOrder).Queried()
	if withProducts {
		byProduct := unique.GroupBy("by-product", func(o Order) string { return o.Product })
		s.products = new(byProduct.Aggregate("products", noTotal, addOrder).Queried())
		s.top.Backfill("products", 1)
	}
	return s
}
