package kafka_test

import (
	"context"
	"crypto/tls"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var partner = kafka.Cluster{
	Brokers: []string{os.Getenv("PARTNER_BROKER")},
	Client: []kgo.Opt{
		kgo.DialTLSConfig(&tls.Config{}),
		kgo.SASL(scram.Auth{User: "shop", Pass: os.Getenv("PARTNER_PASSWORD")}.AsSha512Mechanism()),
	},
}

// A program that copies a partner's topic "orders" to the topic "partner-orders".
func ExampleFrom() {
	stream.IngestMain(func(_ context.Context, cfg *stream.Config) (stream.Source, error) {
		cfg.ID = "orders-from-partner"
		return kafka.From(partner, "orders", "partner-orders"), nil
	})
}

// A program that copies the topic "shipments" to a partner's topic "shop-shipments".
func ExampleTo() {
	shipments := stream.NewTopic("shipments", serde.String, serde.Bytes)
	target := kafka.To(partner, "shop-shipments", serde.String, serde.Bytes)
	stream.Main(func() *stream.Topology {
		top := stream.New("shipments-to-partner")
		top.Stream(shipments, stream.OnError(stream.DeadLetter("shipments-dead"))).Into("partner", target)
		return top
	})
}
