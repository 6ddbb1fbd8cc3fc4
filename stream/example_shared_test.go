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

// priceWriter stores the latest price of each article.
type priceWriter struct{ prices *state.Map[string, int64] }

func (k *priceWriter) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	k.prices.Put(r.Key, r.Value)
	return nil
}

// seller emits the total of a sale and then raises the price.
type seller struct{ prices *state.Map[string, int64] }

func (s *seller) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	price, _ := s.prices.Get(r.Key)
	s.prices.Put(r.Key, price+1)
	ctx.Emit(price * r.Value)
	return nil
}

func ExampleTopology_SharedMap() {
	topic := func(name string) stream.Topic[string, int64] { return stream.NewTopic(name, serde.String, serde.Int64) }
	top := stream.New("shop")
	prices := top.SharedMap[string, int64]("prices")
	top.Stream(topic("prices")).Process("keep", func(op *stream.Operator) *priceWriter { return &priceWriter{op.Shared(prices)} }).
		To(topic("none"))
	top.Stream(topic("sales")).Process("sell", func(op *stream.Operator) *seller { return &seller{op.Shared(prices)} }).To(topic("sums"))

	d := streamtest.New(&testing.T{}, top)
	d.Send(topic("prices"), "pen", 10, time.UnixMilli(1))
	d.Send(topic("sales"), "pen", 3, time.UnixMilli(2))
	d.Send(topic("sales"), "pen", 2, time.UnixMilli(3))
	for _, r := range d.Received(topic("sums")) {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// pen 30
	// pen 22
}
