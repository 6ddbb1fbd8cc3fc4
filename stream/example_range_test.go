package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A bidder keeps the bids for each article, by price.
type bidder struct{ bids *state.Map[int64, string] }

func newBidder(op *stream.Operator) *bidder { return &bidder{op.Map[int64, string]("bids")} }

// Process emits the highest bid and deletes bids below half of its price.
func (b *bidder) Process(ctx *stream.Context[string], r stream.Record[string, bid]) error {
	b.bids.Put(r.Value.Price, r.Value.By)
	for most, by := range b.bids.Range().Backward().All() {
		ctx.Emit(fmt.Sprintf("%s bids %d", by, most))
		for low := range b.bids.Range().Before(most / 2).All() {
			b.bids.Delete(low) // the map may be modified during iteration
		}
		break
	}
	return nil
}

type bid struct {
	By    string
	Price int64
}

func ExampleOperator_Map() {
	bids := stream.NewTopic("bids", serde.String, serde.MsgPack[bid]())
	leading := stream.NewTopic("leading", serde.String, serde.String)
	top := stream.New("auction")
	top.Stream(bids).Process("best", newBidder).To(leading)

	d := streamtest.New(&testing.T{}, top)
	for i, b := range []bid{{"Ann", 10}, {"Bob", 30}, {"Cem", 20}} {
		d.Send(bids, "vase", b, time.UnixMilli(int64(i)))
	}
	for _, r := range d.Received(leading) {
		fmt.Println(r.Key+":", r.Value)
	}
	// Output:
	// vase: Ann bids 10
	// vase: Bob bids 30
	// vase: Bob bids 30
}
