package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	awsevents "github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/eventbridge"
	"github.com/weirstream/weir/bridge/internal/test/awstest"
	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func init() {
	brokers["eventbridge"] = throughput.Broker{Messages: 2000, Direction: throughput.OutOfKafka, Launch: func() (throughput.Server, error) {
		return launchMoto(addRule)
	}}
}

// An eventBus has one rule, whose queue receives all its events.
type eventBus struct {
	*sqsQueue
	bus    eventbridge.Bus
	client *awsevents.Client
}

type eventDetail struct {
	Key     string
	Headers map[string]string
	Value   []byte
}

func addRule(ctx context.Context, moto *awstest.Server, name string, q *sqsQueue) (throughput.Queue, error) {
	client := awsevents.NewFromConfig(awstest.Config(moto.Address()))
	_, busErr := client.CreateEventBus(ctx, &awsevents.CreateEventBusInput{Name: &name})
	_, ruleErr := client.PutRule(ctx, &awsevents.PutRuleInput{Name: &name, EventBusName: &name, EventPattern: new(`{"source":["bench"]}`)})
	_, targetErr := client.PutTargets(ctx,
		&awsevents.PutTargetsInput{Rule: &name, EventBusName: &name, Targets: []types.Target{{Id: new("queue"), Arn: &q.arn}}})
	return eventBus{q, eventbridge.Bus{Name: name, Source: "bench", DetailType: "Message"}, client}, errors.Join(busErr, ruleErr, targetErr)
}

func (b eventBus) Sink() stream.Database[string, []byte] {
	return eventbridge.To(b.client, b.bus, serde.String, serde.JSON[[]byte]())
}

func (b eventBus) Send(ctx context.Context, records []*kgo.Record) error {
	return inBatches(records, func(batch []*kgo.Record) error {
		in := &awsevents.PutEventsInput{}
		for _, r := range batch {
			detail := eventDetail{string(r.Key), map[string]string{}, r.Value}
			for _, h := range r.Headers {
				detail.Headers[h.Key] = string(h.Value)
			}
			text, err := json.Marshal(detail)
			if err != nil {
				return err
			}
			in.Entries = append(in.Entries, types.PutEventsRequestEntry{
				EventBusName: &b.bus.Name, Source: &b.bus.Source, DetailType: &b.bus.DetailType, Detail: new(string(text)),
			})
		}
		out, err := b.client.PutEvents(ctx, in)
		if err == nil && out.FailedEntryCount > 0 {
			err = fmt.Errorf("%d entries failed", out.FailedEntryCount)
		}
		return err
	})
}

func (b eventBus) Receive(ctx context.Context) (records []*kgo.Record, ack func() error, err error) {
	records, ack, err = b.sqsQueue.Receive(ctx)
	for _, r := range records {
		var event struct{ Detail eventDetail }
		err = errors.Join(err, json.Unmarshal(r.Value, &event))
		r.Key, r.Value = []byte(event.Detail.Key), event.Detail.Value
		for name, value := range event.Detail.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
	}
	return records, ack, err
}
