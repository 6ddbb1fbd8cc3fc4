package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/test/throughput"
	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// kafkaBatch is the number of records of one transaction, as in the bridge.
const kafkaBatch = 10_000

func init() {
	brokers["kafka"] = throughput.Broker{Messages: 500_000, Launch: func() (throughput.Server, error) {
		addresses, stop, err := throughput.StartKafka(false)
		return &otherKafka{addresses: addresses, stop: stop}, err
	}}
}

type otherKafka struct {
	addresses []string
	stop      func()
	client    *kgo.Client // of the last topic
}

func (o *otherKafka) NewQueue(ctx context.Context, name string) (_ throughput.Queue, err error) {
	o.closeClient()
	o.client, err = kgo.NewClient(kgo.SeedBrokers(o.addresses...), kgo.DefaultProduceTopic(name), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err == nil {
		_, err = kadm.NewClient(o.client).CreateTopic(ctx, throughput.Partitions, 1, nil, name)
	}
	return otherTopic{kafka.Cluster{Brokers: o.addresses}, name, o.client}, err
}

func (o *otherKafka) closeClient() {
	if o.client != nil {
		o.client.Close()
	}
}

func (o *otherKafka) Close() {
	o.closeClient()
	o.stop()
}

type otherTopic struct {
	cluster kafka.Cluster
	name    string
	client  *kgo.Client
}

func (o otherTopic) Source(topic string) stream.Source { return kafka.From(o.cluster, o.name, topic) }

func (o otherTopic) Sink() stream.Database[string, []byte] {
	o.cluster.Client = []kgo.Opt{kgo.ProducerBatchCompression(kgo.SnappyCompression())} // as the plain client
	return kafka.To(o.cluster, o.name, serde.String, serde.Bytes)
}

// Send relies on the topic having the same name in both clusters, as does Receive.
func (o otherTopic) Send(ctx context.Context, records []*kgo.Record) error {
	return o.client.ProduceSync(ctx, records...).FirstErr()
}

func (o otherTopic) Receive(ctx context.Context) (records []*kgo.Record, ack func() error, _ error) {
	if len(o.client.GetConsumeTopics()) == 0 {
		o.client.AddConsumeTopics(o.name)
	}
	wait, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := o.client.PollRecords(wait, kafkaBatch)
	if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, nil, err
	}
	return fetches.Records(), func() error { return nil }, ctx.Err()
}
