package main

import (
	"context"
	"errors"
	"strconv"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/bridge/sns"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func init() {
	brokers["sns"] = throughput.Broker{Messages: 2000, Direction: throughput.OutOfKafka, Launch: func() (throughput.Server, error) {
		return launchMoto(subscribe)
	}}
}

// An snsTopic is a standard topic with one subscribed queue, from which its messages are verified.
type snsTopic struct {
	*sqsQueue
	client *awssns.Client
	arn    *string
}

func subscribe(ctx context.Context, moto *awstest.Server, name string, q *sqsQueue) (throughput.Queue, error) {
	client := awssns.NewFromConfig(awstest.Config(moto.Address()))
	topic, err := client.CreateTopic(ctx, &awssns.CreateTopicInput{Name: &name})
	if err != nil {
		return nil, err
	}
	_, err = client.Subscribe(ctx, &awssns.SubscribeInput{
		TopicArn: topic.TopicArn, Protocol: new("sqs"), Endpoint: &q.arn, Attributes: map[string]string{"RawMessageDelivery": "true"},
	})
	return snsTopic{q, client, topic.TopicArn}, err
}

func (t snsTopic) Sink() stream.Database[string, []byte] {
	return sns.To(t.client, *t.arn, serde.String, serde.Bytes)
}

func (t snsTopic) Send(ctx context.Context, records []*kgo.Record) error {
	attribute := func(value []byte) types.MessageAttributeValue {
		return types.MessageAttributeValue{DataType: new("String"), StringValue: new(string(value))}
	}
	return inBatches(records, func(batch []*kgo.Record) error {
		in := &awssns.PublishBatchInput{TopicArn: t.arn}
		for i, r := range batch {
			attributes := map[string]types.MessageAttributeValue{mapping.KeyHeader: attribute(r.Key)}
			for _, h := range r.Headers {
				attributes[h.Key] = attribute(h.Value)
			}
			in.PublishBatchRequestEntries = append(in.PublishBatchRequestEntries,
				types.PublishBatchRequestEntry{Id: new(strconv.Itoa(i)), Message: new(string(r.Value)), MessageAttributes: attributes})
		}
		out, err := t.client.PublishBatch(ctx, in)
		if err == nil && len(out.Failed) > 0 {
			err = errors.New("an entry failed with the code " + *out.Failed[0].Code)
		}
		return err
	})
}
