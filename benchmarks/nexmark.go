package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/benchmarks/nexmark"
	"github.com/weirstream/weir/serde"
)

// queries lists the runs of one Nexmark repetition.
func (b *bench) queries() (ws []runSpec) {
	for _, q := range nexmark.Queries {
		if b.only != "" && !slices.Contains(strings.Split(b.only, ","), q.Name) {
			continue
		}
		_, prefix := b.events(q)
		n := 0
		for _, in := range q.Inputs {
			n += b.counts[prefix+"-"+in]
		}
		for _, system := range []string{"weir", "kstreams"} {
			if b.wants(system) {
				ws = append(ws, runSpec{system: system, workload: q.Name, query: q, data: dataset{Topic: prefix, N: n, Parts: partitions}})
			}
		}
	}
	return ws
}

// events returns the input events of a query and the prefix of their topic names.
func (b *bench) events(q nexmark.Query) (nexmark.Events, string) {
	if q.Many {
		return b.many, "nexmark-many"
	}
	return b.auction, "nexmark"
}

// loadNexmark loads the topics that the queries read.
func (b *bench) loadNexmark(ctx context.Context, base int64) error {
	b.auction = nexmark.Events{N: b.records, Base: base}
	b.closed, b.counts = map[string]bool{}, map[string]int{}
	b.many = nexmark.Events{N: 5 * b.records, Base: base, Rate: 5 * nexmark.Rate, NoBids: true}
	loaded := map[string]bool{}
	for _, w := range b.queries() {
		events, prefix := b.events(w.query)
		if loaded[prefix] {
			continue
		}
		loaded[prefix] = true
		if err := b.loadEvents(ctx, events, prefix); err != nil {
			return err
		}
	}
	return nil
}

// reloadIfClosed reloads a query's topics if an earlier run appended window-closing bids. Downstream of a repartition
// topic, those bids would make Kafka Streams drop the remaining ones as late.
func (b *bench) reloadIfClosed(ctx context.Context, w runSpec) error {
	if !b.closed[w.data.Topic] {
		return nil
	}
	for _, name := range nexmarkTopics {
		if err := deleteTopic(ctx, b.adm, w.data.Topic+"-"+name); err != nil {
			return err
		}
	}
	delete(b.closed, w.data.Topic)
	events, prefix := b.events(w.query)
	return b.loadEvents(ctx, events, prefix)
}

// nexmarkTopics lists the input topics. "offers" and "side" are filled only if a selected query reads them.
var nexmarkTopics = []string{"persons", "auctions", "bids", "offers", "side"}

// reads reports whether any selected query reads topic.
func (b *bench) reads(topic string) bool {
	return slices.ContainsFunc(b.queries(), func(w runSpec) bool {
		return slices.Contains(w.query.Inputs, topic) || slices.Contains(w.query.Beside, topic)
	})
}

func (b *bench) loadEvents(ctx context.Context, events nexmark.Events, prefix string) error {
	cl, err := newProducer(b.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, name := range nexmarkTopics {
		if err := createTopic(ctx, b.adm, prefix+"-"+name, partitions); err != nil {
			return err
		}
		b.counts[prefix+"-"+name] = 0
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	send := func(topic string, key, ms int64, value []byte) error {
		b.counts[prefix+"-"+topic]++
		cl.Produce(ctx, &kgo.Record{
			Topic: prefix + "-" + topic, Key: binary.BigEndian.AppendUint64(nil, uint64(key)), Value: value, Timestamp: time.UnixMilli(ms),
		}, func(_ *kgo.Record, err error) {
			if err != nil {
				cancel(err)
			}
		})
		return context.Cause(ctx)
	}
	if b.reads("side") {
		for key := range int64(nexmark.SideRows) {
			if err := send("side", key, events.Base, []byte(nexmark.SideRow(key))); err != nil {
				return err
			}
		}
	}
	offers := b.reads("offers")
	err = events.Each(nexmark.Visitor{
		Person: func(p nexmark.Person) error { return send("persons", p.ID, p.Time, encoded(nexmark.PersonSerde{}, p)) },
		Auction: func(a nexmark.Auction) error {
			return send("auctions", a.ID, a.Time, encoded(nexmark.AuctionSerde{}, a))
		},
		Bid: func(bid nexmark.Bid) error {
			if err := send("bids", bid.Auction, bid.Time, encoded(nexmark.BidSerde{}, bid)); err != nil || !offers {
				return err
			}
			return send("offers", bid.Auction, bid.Time, encoded(nexmark.OfferSerde{}, nexmark.OfferOf(bid)))
		},
	})
	if err == nil {
		err = cl.Flush(ctx)
	}
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return fmt.Errorf("cannot populate the Nexmark input topics for %s: %w", prefix, err)
	}
	return nil
}

func encoded[T any](s serde.Serde[T], v T) []byte {
	b, _ := s.Append(nil, v) // the Nexmark serdes never fail
	return b
}

// verifyQuery checks a query's complete output. While results are missing, it sends bids with later timestamps to close
// the last windows. Weir needs one batch; Kafka Streams needs several, because it checks for closed windows only when a
// record arrives.
func (b *bench) verifyQuery(ctx context.Context, w runSpec, out string) error {
	events, prefix := b.events(w.query)
	check, sent := nexmark.NewCheck(w.query, events), 0
	return retryWhileMissing(ctx, func() error {
		check.Again()
		if err := b.readAll(ctx, out, func(r *kgo.Record) error { return check.Record(r.Key, r.Value) }); err != nil {
			return err
		}
		return check.Done()
	}, func() error {
		b.closed[prefix] = true
		if err := b.sendClosing(ctx, prefix, events.Closing(sent)); err != nil {
			return err
		}
		sent++
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(verifyEvery):
			return nil
		}
	})
}

// verifyEvery is the wait after sending window-closing records. Kafka Streams checks for closed windows once per
// second.
const verifyEvery = time.Second

// sendClosing produces bs to every partition of the bids and offers topics.
func (b *bench) sendClosing(ctx context.Context, prefix string, bs []nexmark.Bid) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	var rs []*kgo.Record
	for p := range int32(partitions) {
		for _, bid := range bs {
			key, at := binary.BigEndian.AppendUint64(nil, uint64(bid.Auction)), time.UnixMilli(bid.Time)
			rs = append(rs,
				&kgo.Record{Topic: prefix + "-bids", Partition: p, Key: key, Value: encoded(nexmark.BidSerde{}, bid), Timestamp: at},
				&kgo.Record{
					Topic: prefix + "-offers", Partition: p, Key: key, Value: encoded(nexmark.OfferSerde{}, nexmark.OfferOf(bid)), Timestamp: at,
				})
		}
	}
	return cl.ProduceSync(ctx, rs...).FirstErr()
}
