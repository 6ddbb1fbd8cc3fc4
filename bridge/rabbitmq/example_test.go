package rabbitmq_test

import (
	"context"
	"os"

	"github.com/weirstream/weir/bridge/rabbitmq"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A program that copies the queue "orders" to the topic "orders".
func ExampleFrom() {
	stream.IngestMain(func(_ context.Context, cfg *stream.Config) (stream.Source, error) {
		cfg.ID = "orders-from-rabbitmq"
		return rabbitmq.From(rabbitmq.URL(os.Getenv("RABBITMQ_URL")), "orders", "orders"), nil
	})
}

// A program that publishes the topic "shipments" to the exchange "logistics".
func ExampleTo() {
	shipments := stream.NewTopic("shipments", serde.String, serde.Bytes)
	exchange := rabbitmq.To(rabbitmq.URL(os.Getenv("RABBITMQ_URL")), "logistics", serde.String, serde.Bytes,
		rabbitmq.RoutingKey(func(_ []byte, h stream.Headers) string { return "shipment." + string(h.Get("event-type")) }))
	stream.Main(func() *stream.Topology {
		top := stream.New("shipments-to-rabbitmq")
		top.Stream(shipments, stream.OnError(stream.DeadLetter("shipments-dead"))).Into("logistics", exchange)
		return top
	})
}
