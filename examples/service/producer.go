package main

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// A producer writes orders to Kafka. franz-go places keys by Murmur2, as a stream.Topic expects by default.
type producer struct{ *kgo.Client }

func newProducer(cfg stream.Config) (producer, error) {
	uncompressed := kgo.ProducerBatchCompression() // some services reject franz-go's default, Snappy
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(cfg.Brokers...), uncompressed}, cfg.Client...)...)
	return producer{client}, err
}

// send returns the position of the order once it is stored. After an error it may be stored or not.
func (p producer) send(ctx context.Context, shop string, o Order) (stream.Origin, error) {
	value, err := json.Marshal(o)
	if err != nil {
		return stream.Origin{}, err
	}
	r, done := &kgo.Record{Topic: orders.Name, Key: []byte(shop), Value: value}, make(chan error, 1)
	p.Produce(ctx, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		return stream.Origin{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, err
	case <-ctx.Done(): // an idempotent producer does not give up a record that it has sent
		return stream.Origin{}, ctx.Err()
	}
}
