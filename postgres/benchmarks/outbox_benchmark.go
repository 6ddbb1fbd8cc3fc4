package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

const (
	writers    = 4
	aggregates = 100 // per writer
)

// fastMetadata lets clients find the leaders of a new topic within 100 ms instead of 5 s.
var fastMetadata = kgo.MetadataMinAge(100 * time.Millisecond)

// benchRelay relays 200-byte events from several writers and consumes them. Timing starts after the first fetch, to
// exclude startup.
func benchRelay(ctx context.Context, r *run) error {
	if _, err := r.pool.Exec(ctx, outbox.Schema); err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.brokers...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics(r.name),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), fastMetadata)
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, nil, r.name); err != nil {
		return err
	}
	versions := r.rows / 5 / writers / aggregates
	writing, wctx := errgroup.WithContext(ctx)
	for w := range writers {
		writing.Go(func() error { return r.writeEvents(wctx, w, versions) })
	}
	if err := writing.Wait(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		defer cancel() // unblocks receive
		ended <- outbox.Relay(ctx, stream.Config{Brokers: r.brokers, ID: r.name, Client: []kgo.Opt{fastMetadata}}, outbox.Table(r.pool))
	}()
	err = r.receive(ctx, cl, versions*writers*aggregates)
	cancel()
	return errors.Join(<-ended, err)
}

// writeEvents writes one transaction per version, each with one event per aggregate.
func (r *run) writeEvents(ctx context.Context, writer, versions int) error {
	for v := range versions {
		events := make([]outbox.Event, aggregates)
		for a := range events {
			events[a] = outbox.Event{Topic: r.name, Aggregate: "order", AggregateID: fmt.Sprintf("%d-%d", writer, a), Version: int64(v),
				Type: "changed", Payload: make([]byte, 200)}
		}
		if err := pgx.BeginFunc(ctx, r.pool, func(tx pgx.Tx) error { return outbox.Write(ctx, tx, events...) }); err != nil {
			return err
		}
	}
	return nil
}

// receive consumes all events and checks that each arrives once, in version order per aggregate.
func (r *run) receive(ctx context.Context, cl *kgo.Client, all int) error {
	next := map[string]int{} // by aggregate
	first := 0
	for n := 0; n < all; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, rec := range fetches.Records() {
			if v := header(rec, outbox.VersionHeader); v != strconv.Itoa(next[string(rec.Key)]) {
				return fmt.Errorf("wrong result: aggregate %s has version %s instead of %d", rec.Key, v, next[string(rec.Key)])
			}
			next[string(rec.Key)]++
			n++
		}
		if first == 0 && n > 0 {
			first = n
			r.begin()
		}
	}
	if first == all {
		return errors.New("too few events to measure; increase -n")
	}
	r.end(all - first)
	return nil
}

func header(r *kgo.Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}
