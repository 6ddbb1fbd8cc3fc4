package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	customers    = 10_000
	ordersPerRow = 5
	valueBytes   = 100
)

// A subject is what a result is about: a customer's order, by sequence number, or window, by its start.
type subject struct {
	customer string
	id       int64
}

// answers are the right results of a job.
type answers map[subject]int64

// writeInput writes each customer's first row, and then orders and further rows, one per ms. Each is in two topics, keyed by its sequence
// number and by its customer. It returns the answers by job.
func (b *bench) writeInput(ctx context.Context) (map[string]answers, error) {
	for _, topic := range []string{"orders", "rows", "orders-by-customer", "rows-by-customer"} {
		if err := measure.CreateTopic(ctx, kadm.NewClient(b.client), topic, int32(b.partitions)); err != nil {
			return nil, err
		}
	}
	rows, previous, counts := answers{}, answers{}, answers{}
	lastRow, lastOrder := map[string]int64{}, map[string]int64{}
	rng, start, sent := rand.New(rand.NewPCG(1, 1)), time.Now().Add(-48*time.Hour), kgo.AbortingFirstErrPromise(b.client)
	for n := int64(1); len(rows) < b.orders; n++ {
		who, at, topic := rng.Int64N(customers), start.Add(time.Duration(n)*time.Millisecond), "orders"
		if n <= customers {
			who = n - 1
		}
		customer := fmt.Sprintf("%08d", who)
		if n <= customers || n%(ordersPerRow+1) == 0 {
			topic, lastRow[customer] = "rows", n
		} else {
			rows[subject{customer, n}], previous[subject{customer, n}] = lastRow[customer], lastOrder[customer]
			counts[subject{customer, at.Truncate(time.Minute).UnixMilli()}]++
			lastOrder[customer] = n
		}
		value := append(binary.BigEndian.AppendUint64(make([]byte, 0, valueBytes), uint64(n)), customer...)[:valueBytes]
		b.client.Produce(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, n), Value: value, Timestamp: at}, sent.Promise())
		b.client.Produce(ctx, &kgo.Record{Topic: topic + "-by-customer", Key: []byte(customer), Value: value, Timestamp: at}, sent.Promise())
	}
	return map[string]answers{"stream": rows, "table": rows, "previous": previous, "count": counts}, sent.Err()
}

// shareRight waits for one result per subject, and returns the share of the right ones.
func (b *bench) shareRight(ctx context.Context, topic string, want answers) (float64, error) {
	reader, err := kgo.NewClient(kgo.SeedBrokers(b.broker), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	right, seen := 0, make(map[subject]bool, len(want))
	for len(seen) < len(want) {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("%s has %d of %d results: %w", topic, len(seen), len(want), err)
		}
		for r := range fetches.RecordsAll() {
			s := subject{string(r.Key), int64(binary.BigEndian.Uint64(r.Value))}
			answer, ok := want[s]
			if !ok || seen[s] {
				return 0, fmt.Errorf("%s, partition %d, offset %d: the result is unexpected or repeated", topic, r.Partition, r.Offset)
			}
			seen[s] = true
			if answer == int64(binary.BigEndian.Uint64(r.Value[8:])) {
				right++
			}
		}
	}
	return float64(right) / float64(len(want)), nil
}
