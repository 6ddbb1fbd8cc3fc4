package main

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A floor is the map job without a library or a consumer group. It commits each fetch at once, in the three requests that
// transaction.version 2 needs.
type floor struct {
	id      string
	client  *kgo.Client
	topicID [16]byte // of the input
	// pause is the time for which the loop keeps fetching after a commit. It replaces a response that became outdated during the commit, and
	// lets the broker write the markers: a Produce request that arrives before them makes the broker sleep for 20 ms.
	pause time.Duration
}

func runFloor(id, broker, pause string) (err error) {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	f, in := floor{id: id}, id+".in"
	if f.pause, err = time.ParseDuration(pause); err != nil {
		return err
	}
	f.client, err = kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ConsumeTopics(in), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.TransactionalID(id), kgo.DefaultProduceTopic(id+".out"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(time.Second), // Flush ends it
		kgo.RetryBackoffFn(func(int) time.Duration { return 2 * time.Millisecond }), kgo.RequestRetries(1000))
	if err != nil {
		return err
	}
	defer f.client.Close()
	topics, err := kadm.NewClient(f.client).ListTopics(stopping, in)
	if err := errors.Join(err, topics.Error()); err != nil {
		return err
	}
	f.topicID = topics[in].ID
	for err == nil && stopping.Err() == nil {
		err = f.transact(stopping)
	}
	return err
}

// transact waits for input, and commits its results. Only the wait ends with stopping, so that no transaction stays open.
func (f floor) transact(stopping context.Context) error {
	if err := f.client.BeginTransaction(); err != nil {
		return err
	}
	ctx, next, produced := context.Background(), map[int32]int64{}, kgo.AbortingFirstErrPromise(f.client)
	pausing, cancel := context.WithTimeout(stopping, f.pause)
	defer cancel()
	for pausing.Err() == nil || len(next) == 0 && stopping.Err() == nil {
		polling := pausing
		if pausing.Err() != nil {
			polling = stopping
		}
		fetches := f.client.PollFetches(polling)
		if err := fetches.Err(); err != nil && polling.Err() == nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next[r.Partition] = r.Offset + 1
			f.client.Produce(ctx, &kgo.Record{Partition: r.Partition, Key: r.Key, Value: step(r.Value)}, produced.Promise())
		})
	}
	if len(next) == 0 {
		return nil
	}
	if err := errors.Join(f.client.Flush(ctx), produced.Err()); err != nil {
		return err
	}
	if err := f.commitOffsets(ctx, next); err != nil {
		return fmt.Errorf("cannot commit offsets: %w", err)
	}
	return f.client.EndTransaction(ctx, kgo.TryCommit)
}

func (f floor) commitOffsets(ctx context.Context, next map[int32]int64) error {
	producerID, epoch, err := f.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	offsets := kmsg.TxnOffsetCommitRequestTopic{Topic: f.id + ".in", TopicID: f.topicID}
	for p, offset := range next {
		offsets.Partitions = append(offsets.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	req := kmsg.TxnOffsetCommitRequest{
		TransactionalID: f.id, Group: f.id, ProducerID: producerID, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{offsets},
	}
	resp, err := req.RequestWith(ctx, f.client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}
