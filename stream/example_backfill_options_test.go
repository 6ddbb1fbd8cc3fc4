package stream_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func ExampleTopology_Backfill_correction() {
	top := stream.New("bank")
	top.Stream(stream.NewTopic("payments", serde.String, serde.Int64)).
		GroupByKey().Reduce("balances", func(a, b int64) int64 { return a + b }). // fixed in this release
		Updates().To(stream.NewTopic("accounts", serde.String, serde.Int64))
	top.Backfill("balances", 1)

	_, err := top.Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: "state", Deploy: "/backups"})
	fmt.Println(err)
	// Output: <nil>
}

func ExampleCorrectSinks() {
	top := stream.New("bank")
	top.Stream(stream.NewTopic("payments", serde.String, serde.Int64)).
		Filter(func(cents int64) bool { return cents > 0 }). // new in this release
		GroupByKey().Reduce("balances", func(a, b int64) int64 { return a + b }).
		Updates().To(stream.NewTopic("accounts", serde.String, serde.Int64))
	top.Backfill("balances", 1, stream.CorrectSinks())

	_, err := top.Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: "state", Deploy: "/backups"})
	fmt.Println(err)
	// Output: <nil>
}

func ExampleCurrentRows() {
	top := stream.New("shop")
	countries := top.Table(stream.NewTopic("customers", serde.String, serde.String))
	top.Stream(stream.NewTopic("orders", serde.String, serde.Int64), stream.Watermarks(watermark.Bounded(0))).
		JoinTable(countries, func(_ int64, country string) string { return country }).
		GroupBy("by-country", stream.Identity).Windowed(window.Tumbling(time.Hour)).Count("hourly").Queried()
	top.Backfill("hourly", 1, stream.CurrentRows("customers"))

	_, err := top.Build(stream.Config{Brokers: []string{"localhost:9092"}, StateDir: "state", Deploy: "/backups"})
	fmt.Println(err)
	// Output: <nil>
}
