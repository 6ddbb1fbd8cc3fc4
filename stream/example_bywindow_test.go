package stream_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// This example writes the hourly conversion rate of each product to a topic that Kafka Streams can read as a table, and
// also totals the clicks per hour.
func ExampleByWindow() {
	var (
		clicks  = stream.NewTopic("clicks", serde.String, serde.String)
		orders  = stream.NewTopic("orders", serde.String, serde.String)
		rates   = stream.NewTopic("rates", serde.TimeWindowed(serde.String, time.Hour), serde.Float64).PlacedBy(stream.InnerKey)
		perHour = stream.NewTopic("clicks-per-hour", serde.Time, serde.Int64)
		hourly  = window.Tumbling(time.Hour).Grace(time.Minute)
	)
	top := stream.New("shop")
	clicked := stream.ByWindow(top.Stream(clicks).GroupByKey().Windowed(hourly).Count("clicked"))
	ordered := stream.ByWindow(top.Stream(orders).GroupByKey().Windowed(hourly).Count("ordered"))
	ordered.Join(clicked, func(orders, clicks int64) float64 { return float64(orders) / float64(clicks) }).Updates().To(rates)

	plus, minus := func(sum, n int64) int64 { return sum + n }, func(sum, n int64) int64 { return sum - n }
	clicked.
		GroupByRecord("by-hour", func(r stream.Record[window.Key[string], int64]) time.Time { return r.Key.Span.Start() }).
		Aggregate("per-hour", func() int64 { return 0 }, plus, minus, state.TTL(24*time.Hour)).
		Updates().To(perHour)

	d := streamtest.New(exampleT{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for i, product := range []string{"lamp", "lamp", "desk", "lamp", "lamp"} {
		d.Send(clicks, product, "", noon.Add(time.Duration(i)*time.Minute))
	}
	d.Send(orders, "lamp", "", noon.Add(5*time.Minute))
	for _, r := range d.Received(rates) {
		fmt.Println(r.Key.Key, r.Key.Span.Start().Format(time.TimeOnly), r.Value)
	}
	for hour, n := range d.Latest(perHour) {
		fmt.Println(hour.Format(time.TimeOnly), n)
	}

	// Output:
	// lamp 12:00:00 0.25
	// 12:00:00 5
}
