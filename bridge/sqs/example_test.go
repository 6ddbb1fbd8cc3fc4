package sqs_test

import (
	"context"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/weirstream/weir/bridge/sqs"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// awsConfig stands for the result of the SDK's config.LoadDefaultConfig.
var awsConfig aws.Config

// A program that copies a queue to the topic "orders".
func ExampleFrom() {
	stream.IngestMain(func(_ context.Context, cfg *stream.Config) (stream.Source, error) {
		cfg.ID = "orders-from-sqs"
		return sqs.From(awssqs.NewFromConfig(awsConfig), os.Getenv("QUEUE_URL"), "orders"), nil
	})
}

// A program that sends the topic "shipments" to a queue.
func ExampleTo() {
	shipments := stream.NewTopic("shipments", serde.String, serde.Bytes)
	queue := sqs.To(awssqs.NewFromConfig(awsConfig), os.Getenv("QUEUE_URL"), serde.String, serde.Bytes,
		sqs.Headers("event-type", "traceparent"))
	stream.Main(func() *stream.Topology {
		top := stream.New("shipments-to-sqs")
		top.Stream(shipments, stream.OnError(stream.DeadLetter("shipments-dead"))).Into("queue", queue)
		return top
	})
}
