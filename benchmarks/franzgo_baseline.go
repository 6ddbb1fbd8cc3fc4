package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// runRaw runs a plain franz-go baseline: consume only, or a transactional topic-to-topic copy. It is the upper bound
// for any engine built on franz-go.
func runRaw(w childArgs) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	opts := []kgo.Opt{
		kgo.SeedBrokers(w.Brokers), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ConsumerGroup(w.ID), kgo.ConsumeTopics(w.In),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxPartitionBytes(2 << 20), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableAutoCommit(),
	}
	more, err := w.Client.options()
	if err != nil {
		return err
	}
	if w.HTTP != "" {
		l, err := net.Listen("tcp", w.HTTP)
		if err != nil {
			return err
		}
		server := &http.Server{Handler: promhttp.Handler(), ReadTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Minute}
		go func() { _ = server.Serve(l) }() // runs until the process exits
	}
	if w.Workload == "raw-consume" {
		return consume(ctx, append(opts, more...))
	}
	opts = append(opts,
		kgo.DefaultProduceTopic(w.Out), kgo.TransactionalID(w.ID),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(200_000), kgo.ProducerLinger(5*time.Millisecond))
	return transact(ctx, w, append(opts, more...))
}

// consume discards records and commits offsets once per interval.
func consume(ctx context.Context, opts []kgo.Opt) error {
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		end := time.Now().Add(commitInterval)
		for time.Now().Before(end) {
			pctx, cancel := context.WithDeadline(ctx, end)
			fetches := cl.PollFetches(pctx)
			cancel()
			if err := fetchError(ctx, fetches); err != nil {
				return err
			}
			fetches.EachRecord(func(*kgo.Record) {})
		}
		if err := cl.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// transact copies records, with one transaction per commit interval.
func transact(ctx context.Context, w childArgs, opts []kgo.Opt) error {
	s, err := kgo.NewGroupTransactSession(opts...)
	if err != nil {
		return err
	}
	defer s.Close()
	for ctx.Err() == nil {
		if err := s.Begin(); err != nil {
			return err
		}
		var failed error
		promise := func(_ *kgo.Record, err error) { failed = errors.Join(failed, err) }
		end := time.Now().Add(commitInterval)
		for time.Now().Before(end) && ctx.Err() == nil {
			pctx, cancel := context.WithDeadline(ctx, end)
			fetches := s.PollFetches(pctx)
			cancel()
			if err := fetchError(ctx, fetches); err != nil {
				return err
			}
			fetches.EachRecord(func(r *kgo.Record) {
				s.Produce(context.Background(), &kgo.Record{Key: r.Key, Value: flipped(r.Value), Timestamp: r.Timestamp, Headers: r.Headers}, promise)
			})
		}
		if committed, err := s.End(context.Background(), kgo.TryCommit); err != nil || failed != nil {
			return errors.Join(err, failed)
		} else if !committed && ctx.Err() == nil {
			return fmt.Errorf("benchmark %s: a Kafka transaction was not committed", w.ID)
		}
	}
	return nil
}

// fetchError returns the first poll error that is not caused by a deadline or cancellation.
func fetchError(ctx context.Context, fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		if !errors.Is(e.Err, context.DeadlineExceeded) && ctx.Err() == nil {
			return fmt.Errorf("read %s, partition %d: %w", e.Topic, e.Partition, e.Err)
		}
	}
	return nil
}
