package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const partitions = 4

type count struct {
	Key string
	N   int64
}

// benchApp runs a topology that counts 100 records per key into a table. The first quarter of the records is warm-up.
func benchApp(ctx context.Context, r *run) error {
	const each = 100
	keys := r.rows / 10
	records := each * keys
	if _, err := r.pool.Exec(ctx, "CREATE TABLE counts (key text PRIMARY KEY, n bigint NOT NULL)"); err != nil {
		return err
	}
	if err := r.load(ctx, records, keys); err != nil {
		return err
	}
	table := postgres.Upsert(postgres.New(r.pool), "counts", func(r record) count { return count{r.Key, r.Value} })
	top := stream.New(r.name)
	top.Stream(stream.NewTopic(r.name, serde.String, serde.Bytes)).GroupByKey().Count("counts").Updates().Into("table", table)
	dir, err := os.MkdirTemp("", "weir-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	app, err := top.Build(stream.Config{Brokers: r.brokers, StateDir: dir})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		defer cancel() // unblocks follow
		ended <- app.Run(ctx)
	}()
	err = r.follow(ctx, int64(records))
	cancel()
	if failed := <-ended; failed != nil {
		return failed
	}
	if err != nil {
		return err
	}
	return r.expect(context.WithoutCancel(ctx), "SELECT count(*), min(n), max(n) FROM counts", int64(keys), each, each)
}

// follow polls the table and times the last three quarters of the records.
func (r *run) follow(ctx context.Context, all int64) error {
	var from int64
	for tick := time.NewTicker(20 * time.Millisecond); ; <-tick.C {
		var n int64
		if err := r.pool.QueryRow(ctx, "SELECT coalesce(sum(n), 0)::bigint FROM counts").Scan(&n); err != nil {
			return err
		}
		switch {
		case n == all && from == 0:
			return errors.New("too few records to measure; increase -n")
		case n == all:
			r.end(int(all - from))
			return nil
		case n >= all/4 && from == 0:
			from = n
			r.begin()
		}
	}
}

// load creates and fills the run's input topic.
func (r *run) load(ctx context.Context, records, keys int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.brokers...), kgo.DefaultProduceTopic(r.name), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, nil, r.name); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	value := make([]byte, 100)
	for i := range records {
		cl.Produce(ctx, &kgo.Record{Key: fmt.Appendf(nil, "key-%08d", i%keys), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				cancel(err)
			}
		})
	}
	return errors.Join(cl.Flush(ctx), context.Cause(ctx))
}
