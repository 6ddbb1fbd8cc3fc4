package main

import (
	"encoding/json"
	"errors"
	"io"
	"iter"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/nexmark"
)

const (
	partitions = 4
	// eventRate gives each event its own millisecond. Package nexmark breaks ties by arrival, which SQL cannot express.
	eventRate = 1000
)

// An event is an encoded input record.
type event struct {
	topic      string // without the prefix
	key, value []byte
	millis     int64
}

func (e event) record(id string) *kgo.Record {
	return &kgo.Record{Topic: id + "-" + e.topic, Key: e.key, Value: e.value, Timestamp: time.UnixMilli(e.millis)}
}

func (e event) isBid() bool { return e.topic == "bids" || e.topic == "offers" }

// eventsFor returns about n records. Queries without bids get half as many persons and auctions, which are four times as large.
func eventsFor(q query, n int, now time.Time) nexmark.Events {
	events := nexmark.Events{N: n, Rate: eventRate}
	if dsl, _ := nexmark.Named(q.name); dsl.Many {
		events = nexmark.Events{N: n * 50 / 8, Rate: nexmark.Rate, NoBids: true}
	}
	events.Base = now.Add(-time.Hour).Truncate(time.Minute).UnixMilli() - events.End()
	return events
}

// A queryInput is the input of one query, for all systems.
type queryInput struct {
	nexmark.Events
	warmUp, backlog iter.Seq[event]
}

func (s settings) inputOf(q query, measured int) queryInput {
	events := eventsFor(q, s.warmUp+measured, time.Now())
	split := events.Base + int64(eventsFor(q, s.warmUp, time.Now()).N)*1000/int64(events.Rate)
	return queryInput{events, between(q, events, 0, split), between(q, events, split, math.MaxInt64)}
}

// between returns the query's input from the first record whose time is at least from, up to the first whose time is at least to. It
// is encoded on demand, because a long run has gigabytes.
func between(q query, events nexmark.Events, from, to int64) iter.Seq[event] {
	return func(yield func(event) bool) {
		latest := int64(math.MinInt64)
		_ = generate(q, events, func(e event) error { // the rows are always valid JSON
			latest = max(latest, e.millis)
			if latest >= to || (latest >= from && !yield(e)) {
				return io.EOF
			}
			return nil
		})
	}
}

// generate encodes the query's input, until visit fails. It ends with bids and auctions that close all windows, and have negative IDs.
func generate(q query, events nexmark.Events, visit func(event) error) (err error) {
	reads := map[string]bool{}
	for _, t := range q.tables() {
		reads[t.topic] = true
	}
	var failed error
	add := func(topic string, key, millis int64, row any) error {
		if !reads[topic] || failed != nil {
			return failed
		}
		value, err := json.Marshal(row)
		failed = errors.Join(err, visit(event{topic, strconv.AppendInt(nil, key, 10), value, millis}))
		return failed
	}
	visitor := nexmark.Visitor{
		Person:  func(p nexmark.Person) error { return add("persons", p.ID, p.Time, p) },
		Auction: func(a nexmark.Auction) error { return add("auctions", a.ID, a.Time, a) },
		Bid: func(b nexmark.Bid) error {
			if reads["offers"] {
				return add("offers", b.Auction, b.Time, nexmark.OfferOf(b))
			}
			return add("bids", b.Auction, b.Time, b)
		},
	}
	for id := range int64(nexmark.SideRows) {
		err = errors.Join(err, add("side", id, events.Base, nexmark.Side{ID: id, Label: nexmark.SideRow(id)}))
	}
	err = errors.Join(err, events.Each(visitor))
	for _, b := range events.Closing(0) {
		err = errors.Join(err, visitor.Auction(nexmark.Auction{ID: b.Auction, Seller: b.Bidder, Category: -1, Time: b.Time}), visitor.Bid(b))
	}
	return err
}
