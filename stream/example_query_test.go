package stream_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// noon is the start time of the examples.
var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// This example queries the state of a running app. In tests, the streamtest driver provides the App.
func ExampleApp_Store() {
	lines := stream.NewTopic("lines", serde.String, serde.String)
	top := stream.New("wordcount")
	counts := top.Stream(lines).FlatMap(strings.FieldsSeq).GroupBy("by-word", stream.Identity).Count("counts").Queried()

	d := streamtest.New(&testing.T{}, top)
	d.Send(lines, "", "the lazy dog and the fox", noon)

	ctx, store := context.Background(), d.App().Store(counts)
	n, ok, err := store.Get(ctx, "the")
	fmt.Println(n, ok, err)
	for r, err := range store.Range(ctx, "d", "g") { // keys in ["d", "g")
		fmt.Println(r.Key, r.Value, err)
	}
	// Output:
	// 2 true <nil>
	// dog 1 <nil>
	// fox 1 <nil>
}

func ExampleApp_Windows() {
	visits := stream.NewTopic("visits", serde.String, serde.String)
	top := stream.New("visits")
	perMinute := top.Stream(visits).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Hour)).Count("per-minute").Queried()

	d := streamtest.New(&testing.T{}, top)
	for _, seconds := range []int{0, 20, 70, 80, 90, 130} {
		d.Send(visits, "home", "x", noon.Add(time.Duration(seconds)*time.Second))
	}

	ctx, windows := context.Background(), d.App().Windows(perMinute)
	for r, err := range windows.Fetch(ctx, "home", noon, noon.Add(2*time.Minute)) {
		fmt.Println(r.Window.Start().Format("15:04"), r.Value, err)
	}
	// Output:
	// 12:00 2 <nil>
	// 12:01 3 <nil>
}

func ExampleApp_Versions() {
	prices := stream.NewTopic("prices", serde.String, serde.Int64)
	top := stream.New("shop")
	history := top.Stream(prices).ToVersionedTable("history", 24*time.Hour)

	d := streamtest.New(&testing.T{}, top)
	d.Send(prices, "pen", 10, noon)
	d.Send(prices, "pen", 12, noon.Add(time.Hour))

	ctx, versions := context.Background(), d.App().Versions(history)
	price, ok, err := versions.AsOf(ctx, "pen", noon.Add(30*time.Minute))
	fmt.Println(price, ok, err)
	for v, err := range versions.Fetch(ctx, "pen", time.Time{}, time.Time{}) {
		fmt.Println(v.Value, "since", v.From.Format("15:04"), err)
	}
	// Output:
	// 10 true <nil>
	// 10 since 12:00 <nil>
	// 12 since 13:00 <nil>
}

func ExampleApp_Global() {
	countries := stream.NewTopic("countries", serde.String, serde.String)
	orders := stream.NewTopic("orders", serde.String, serde.String)
	top := stream.New("shop")
	names := top.GlobalTable(countries)
	top.Stream(orders).JoinGlobal(names, func(country string) string { return country }, func(_, name string) string { return name }).
		To(stream.NewTopic("named", serde.String, serde.String))

	d := streamtest.New(&testing.T{}, top)
	d.Send(countries, "no", "Norway", noon)

	name, ok, err := d.App().Global(names).Get(context.Background(), "no")
	fmt.Println(name, ok, err)
	// Output: Norway true <nil>
}

// cart counts the items in each customer's shopping cart.
type cart struct{ items *state.Map[string, int64] }

func (c *cart) Process(_ *stream.Context[int64], r stream.Record[string, string]) error {
	n, _ := c.items.Get(r.Value)
	c.items.Put(r.Value, n+1)
	return nil
}

func ExampleApp_KeptMap() {
	choices := stream.NewTopic("choices", serde.String, serde.String)
	top := stream.New("shop")
	top.Stream(choices).Process("carts", func(op *stream.Operator) *cart { return &cart{op.Map[string, int64]("items")} }).
		To(stream.NewTopic("none", serde.String, serde.Int64))

	d := streamtest.New(&testing.T{}, top)
	for _, article := range []string{"pen", "ink", "pen"} {
		d.Send(choices, "ann", article, noon)
	}

	items := d.App().KeptMap[string, string, int64]("carts", "items") // processor key, map key and map value types
	for r, err := range items.All(context.Background(), "ann") {
		fmt.Println(r.Key, r.Value, err)
	}
	// Output:
	// ink 1 <nil>
	// pen 2 <nil>
}
