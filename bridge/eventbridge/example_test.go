package eventbridge_test

import (
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsevents "github.com/aws/aws-sdk-go-v2/service/eventbridge"

	"github.com/weirstream/weir/bridge/eventbridge"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// awsConfig stands for the result of the SDK's config.LoadDefaultConfig.
var awsConfig aws.Config

// A program that sends the topic "shipments", whose values are JSON, to a bus.
func ExampleTo() {
	shipments := stream.NewTopic("shipments", serde.String, serde.Bytes)
	bus := eventbridge.Bus{Name: "shop", Source: "com.example.shop", DetailType: "Shipment"}
	target := eventbridge.To(awsevents.NewFromConfig(awsConfig), bus, serde.String, serde.Bytes, eventbridge.DetailTypeHeader("event-type"))
	stream.Main(func() *stream.Topology {
		top := stream.New("shipments-to-eventbridge")
		top.Stream(shipments, stream.OnError(stream.DeadLetter("shipments-dead"))).Into("bus", target)
		return top
	})
}

// Events that were read through SQS have no key, so they need one before they can be deduplicated.
func Example_deduplicate() {
	type Event struct{ Detail struct{ ID string } }
	raw, unique := stream.NewTopic("events", serde.String, serde.JSON[Event]()), stream.NewTopic("unique", serde.String, serde.JSON[Event]())
	top := stream.New("events")
	id := func(e Event) string { return e.Detail.ID }
	top.Stream(raw).SelectKey(id).Repartition("by-id").Deduplicate("seen", id, 24*time.Hour).To(unique)
}
