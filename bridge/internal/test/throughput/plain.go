package throughput

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// plainIn writes each batch to Kafka in a transaction, and then acknowledges it.
func (r *run) plainIn(ctx context.Context) error {
	producer, err := r.client(kgo.TransactionalID(r.topic), kgo.DefaultProduceTopic(r.topic))
	if err != nil {
		return err
	}
	defer producer.Close()
	if _, _, err := producer.ProducerID(ctx); err != nil { // Ingest also does this before it opens its source
		return err
	}
	for r.start(); !r.isFinished() && ctx.Err() == nil; {
		records, ack, err := r.queue.Receive(ctx)
		if err != nil {
			return err
		} else if len(records) == 0 {
			continue
		}
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		if err := ack(); err != nil {
			return err
		}
		r.count(len(records))
	}
	return ctx.Err()
}

// plainOut sends each batch of committed records, and then commits its offsets. Unlike Into, it reads the input topic directly.
func (r *run) plainOut(ctx context.Context) error {
	consumer, err := r.client(kgo.ConsumerGroup(r.topic), kgo.ConsumeTopics(r.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableAutoCommit(), kgo.WithHooks(r))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for !r.isFinished() {
		fetches := consumer.PollRecords(ctx, BatchSize)
		if err := fetches.Err(); err != nil {
			return err
		}
		if err := r.queue.Send(ctx, fetches.Records()); err != nil {
			return err
		}
		r.count(fetches.NumRecords())
		if err := consumer.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
	}
	return nil
}
