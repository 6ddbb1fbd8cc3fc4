package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// runFloor runs a workload in a bare transactional franz-go loop with Weir's serdes. It keeps state in maps, without changelogs
// or repartition topics, so it neither recovers from a crash nor scales out.
func runFloor(j job, args []string) error {
	flags := flag.NewFlagSet("floor", flag.ExitOnError)
	brokers := flags.String("brokers", "", "address of the broker")
	compression := flags.String("compression", "none", "codec of the output")
	interval := flags.Duration("commit-interval", 100*time.Millisecond, "duration between commits")
	_ = flags.Parse(args) // exits on error

	// With Go's defaults, a heap this small is collected after every fetch.
	debug.SetGCPercent(200)
	defer runtime.KeepAlive(make([]byte, 64<<20))

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var session *kgo.GroupTransactSession
	loop, err := j.loop(func(key, value []byte, at time.Time) {
		session.Produce(context.Background(), &kgo.Record{Key: key, Value: value, Timestamp: at}, checkProduced)
	})
	if err != nil {
		return err
	}
	session, err = kgo.NewGroupTransactSession(
		kgo.SeedBrokers(*brokers), kgo.ConsumerGroup(j.id), kgo.TransactionalID(j.id), kgo.ConsumeTopics(loop.topics...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMinBytes(256<<10), kgo.FetchMaxWait(*interval/2),
		kgo.DefaultProduceTopic(j.topic("out")), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.ProducerBatchCompression(codecs[*compression]), kgo.ProducerLinger(*interval), kgo.MaxBufferedRecords(200_000))
	if err != nil {
		return err
	}
	defer session.Close()
	for ctx.Err() == nil {
		if err := transact(ctx, session, loop, *interval); err != nil {
			return err
		}
	}
	return nil
}

func checkProduced(_ *kgo.Record, err error) { check(err) }

// transact processes records for one commit interval, and commits them.
func transact(ctx context.Context, session *kgo.GroupTransactSession, loop floorLoop, interval time.Duration) error {
	if err := session.Begin(); err != nil {
		return err
	}
	polling, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	for polling.Err() == nil {
		fetches := session.PollFetches(polling)
		for _, e := range fetches.Errors() {
			if !errors.Is(e.Err, polling.Err()) {
				return fmt.Errorf("read %s, partition %d: %w", e.Topic, e.Partition, e.Err)
			}
		}
		fetches.EachRecord(loop.process)
	}
	if loop.flush != nil {
		loop.flush()
	}
	committed, err := session.End(context.Background(), kgo.TryCommit)
	if err == nil && !committed && loop.flush != nil {
		return errors.New("a transaction was aborted, and the loop cannot roll back its state")
	}
	return err
}
