package sns_test

import (
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"

	"github.com/weirstream/weir/bridge/sns"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// awsConfig stands for the result of the SDK's config.LoadDefaultConfig.
var awsConfig aws.Config

// A program that publishes the topic "shipments" to SNS.
func ExampleTo() {
	shipments := stream.NewTopic("shipments", serde.String, serde.Bytes)
	target := sns.To(awssns.NewFromConfig(awsConfig), os.Getenv("TOPIC_ARN"), serde.String, serde.Bytes, sns.Headers("event-type"))
	stream.Main(func() *stream.Topology {
		top := stream.New("shipments-to-sns")
		top.Stream(shipments, stream.OnError(stream.DeadLetter("shipments-dead"))).Into("sns", target)
		return top
	})
}
