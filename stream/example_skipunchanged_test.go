package stream_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type offer struct {
	Hall  string
	Price int64
}

// This example sums the highest bids of the auctions in each hall. A losing bid leaves its auction's row unchanged, so
// it is not repartitioned.
func ExampleSkipUnchanged() {
	var (
		offers = stream.NewTopic("offers", serde.String, serde.JSON[offer]())
		worth  = stream.NewTopic("worth", serde.String, serde.JSON[offer]())
	)
	higher := func(a, b offer) offer {
		if b.Price > a.Price {
			return b
		}
		return a
	}
	top := stream.New("auctions")
	top.Stream(offers).GroupByKey().
		Reduce("highest", higher).
		GroupBy("by-hall", func(o offer) string { return o.Hall }, stream.SkipUnchanged()).
		Reduce("worth",
			func(sum, o offer) offer { return offer{o.Hall, sum.Price + o.Price} },
			func(sum, o offer) offer { return offer{o.Hall, sum.Price - o.Price} }).
		Updates().
		To(worth)

	d := streamtest.New(exampleT{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for i, price := range []int64{100, 80, 90, 120} {
		d.Send(offers, "vase", offer{"west", price}, noon.Add(time.Duration(i)*time.Minute))
		for _, r := range d.Received(worth) {
			fmt.Println(r.Time.Format("15:04"), r.Value.Hall, r.Value.Price)
		}
	}

	// Output:
	// 12:00 west 100
	// 12:03 west 120
}
