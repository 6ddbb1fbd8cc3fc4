package stream_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type quote struct {
	Seller, Product string
	Cents           int64
}

func (o quote) product() string { return o.Product }
func (o quote) cents() int64    { return o.Cents }
func (o quote) seller() string  { return o.Seller }

var quotes = stream.NewTopic("quotes", serde.String, serde.JSON[quote]())

// sendQuotes sends three quotes, then withdraws the highest and raises the lowest. It prints each result.
func sendQuotes(top *stream.Topology, ranked stream.Table[string, []quote]) {
	out := stream.NewTopic("out", serde.String, serde.JSON[[]quote]())
	ranked.Updates().To(out)
	d := streamtest.New(exampleT{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	d.Send(quotes, "1", quote{"ann", "lamp", 30}, noon)
	d.Send(quotes, "2", quote{"bob", "lamp", 10}, noon)
	d.Send(quotes, "3", quote{"cai", "lamp", 20}, noon)
	d.SendRecord(quotes, stream.Record[string, quote]{Key: "1", Deleted: true, Time: noon})
	d.Send(quotes, "2", quote{"bob", "lamp", 25}, noon)
	for _, r := range d.Received(out) {
		fmt.Println(r.Key, r.Value)
	}
}

// The two highest quotes for each product.
func ExampleTop() {
	top := stream.New("market")
	byProduct := top.Table(quotes).GroupBy("by-product", quote.product)
	sendQuotes(top, stream.Top(byProduct, "highest", 2, quote.cents, quote.seller))
	// Output:
	// lamp [{ann lamp 30}]
	// lamp [{ann lamp 30} {bob lamp 10}]
	// lamp [{ann lamp 30} {cai lamp 20}]
	// lamp [{cai lamp 20} {bob lamp 10}]
	// lamp [{bob lamp 25} {cai lamp 20}]
}

// The lowest quote for each product.
func ExampleBottom() {
	top := stream.New("market")
	byProduct := top.Table(quotes).GroupBy("by-product", quote.product)
	sendQuotes(top, stream.Bottom(byProduct, "lowest", 1, quote.cents, quote.seller))
	// Output:
	// lamp [{ann lamp 30}]
	// lamp [{bob lamp 10}]
	// lamp [{cai lamp 20}]
}

// An audit trail of prices.
func ExampleChanges() {
	prices := stream.NewTopic("prices", serde.String, serde.Int64)
	trail := stream.NewTopic("trail", serde.String, serde.JSON[stream.Change[int64]]())
	top := stream.New("market")
	stream.Changes(top.Table(prices)).To(trail)

	d := streamtest.New(exampleT{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, cents := range []int64{30, 30, 25} {
		d.Send(prices, "lamp", cents, noon)
	}
	d.SendRecord(prices, stream.Record[string, int64]{Key: "lamp", Deleted: true, Time: noon})
	for _, r := range d.ReceivedBytes(trail.Name) {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output:
	// lamp {"old":null,"new":30}
	// lamp {"old":30,"new":25}
	// lamp {"old":25,"new":null}
}
