package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	ordersTopic, countsTopic, salesTopic = "orders", "counts", "sales"

	orderBytes                    = 130 // key and value
	orderInterval                 = 10 * time.Millisecond
	steadyProducts, steadyRegions = 997, 19 // primes, so that a partition's orders have varying keys
)

type resultKey struct{ topic, key string }

// A ledger writes orders, and compares the job's results with those that the orders imply.
type ledger struct {
	client                       *kgo.Client
	customers, products, regions []string // one of each for every partition
	random                       *rand.Rand
	eventTime                    time.Time
	want, got                    map[resultKey]int64
	openWindow                   map[resultKey]int64 // results that are not due yet
}

func newLedger(client *kgo.Client, partitions int) *ledger {
	client.AddConsumeTopics(countsTopic, salesTopic)
	return &ledger{
		client: client, random: rand.New(rand.NewPCG(1, 1)), eventTime: time.Now().Truncate(time.Hour).Add(-3 * time.Hour),
		customers: keyPerPartition("c", partitions), products: keyPerPartition("p", partitions), regions: keyPerPartition("r", partitions),
		want: map[resultKey]int64{}, got: map[resultKey]int64{}, openWindow: map[resultKey]int64{},
	}
}

func keyPerPartition(prefix string, partitions int) (keys []string) {
	for n := 0; len(keys) < partitions; n++ {
		key := fmt.Sprint(prefix, n)
		if int(flow.Murmur2.Place([]byte(key), int32(partitions))) == len(keys) {
			keys = append(keys, key)
		}
	}
	return keys
}

// order returns a record, and adds it to the expected results.
func (l *ledger) order(customer, product, region string) *kgo.Record {
	l.openWindow[resultKey{salesTopic, region}]++
	l.eventTime = l.eventTime.Add(orderInterval)
	for _, key := range []string{customer, product, region} {
		l.want[resultKey{countsTopic, key}]++
	}
	value := []byte(product + " " + region + " ")
	for len(customer)+len(value) < orderBytes {
		value = append(value, byte('a'+l.random.IntN(26))) // constant padding would favor a system that compresses
	}
	return &kgo.Record{Topic: ordersTopic, Key: []byte(customer), Value: value, Timestamp: l.eventTime}
}

func (l *ledger) writeSteadily(ctx context.Context, d time.Duration) error {
	began, sent := time.Now(), kgo.AbortingFirstErrPromise(l.client)
	for n := range int(d / orderInterval) {
		if err := sleep.For(ctx, time.Until(began.Add(time.Duration(n)*orderInterval))); err != nil {
			return err
		}
		order := l.order(l.customers[n%len(l.customers)], fmt.Sprint("p", n%steadyProducts), fmt.Sprint("r", n%steadyRegions))
		l.client.Produce(ctx, order, sent.Promise())
	}
	return sent.Err()
}

// writeBacklog spreads its orders over all partitions of the source and of the topic by product.
func (l *ledger) writeBacklog(ctx context.Context, count int) error {
	orders := make([]*kgo.Record, count)
	for n := range orders {
		orders[n] = l.order(l.customers[n%len(l.customers)], l.products[l.random.IntN(len(l.products))], fmt.Sprint("r", n%steadyRegions))
	}
	return l.client.ProduceSync(ctx, orders...).FirstErr()
}

// writeRound writes an order for every task, so that no store is empty.
func (l *ledger) writeRound(ctx context.Context) error {
	var orders []*kgo.Record
	for i, customer := range l.customers {
		orders = append(orders, l.order(customer, l.products[i], l.regions[i]))
	}
	return l.client.ProduceSync(ctx, orders...).FirstErr()
}

// closeWindow closes the one window that has all orders so far.
func (l *ledger) closeWindow(ctx context.Context) error {
	maps.Copy(l.want, l.openWindow)
	l.eventTime = l.eventTime.Truncate(time.Hour).Add(90 * time.Minute)
	return l.writeRound(ctx)
}

// awaitResults reads the output until each key has its expected count.
func (l *ledger) awaitResults(ctx context.Context) error {
	for l.incomplete() > 0 {
		fetches := l.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d of %d results are incomplete: %w", l.incomplete(), len(l.want), err)
		}
		for r := range fetches.RecordsAll() {
			if err := l.accept(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// readToEnd checks the rest of the output of a job that has stopped. It marks the end of each topic with a record, because the last
// offset may be a transaction marker, which the client does not return.
func (l *ledger) readToEnd(ctx context.Context) error {
	const endKey = "end of output"
	ends := []*kgo.Record{{Topic: countsTopic, Key: []byte(endKey)}, {Topic: salesTopic, Key: []byte(endKey)}}
	if err := l.client.ProduceSync(ctx, ends...).FirstErr(); err != nil {
		return err
	}
	for unread := len(ends); unread > 0; {
		fetches := l.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("cannot read the output to its end: %w", err)
		}
		for r := range fetches.RecordsAll() {
			if string(r.Key) == endKey {
				unread--
			} else if err := l.accept(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// accept checks the next result. A count must rise with each update, and a window has one result.
func (l *ledger) accept(r *kgo.Record) error {
	key, count := resultKey{r.Topic, string(r.Key)}, int64(binary.BigEndian.Uint64(r.Value))
	partialWindow := r.Topic == salesTopic && count < l.want[key]
	if count <= l.got[key] || count > l.want[key] || partialWindow {
		return fmt.Errorf("topic %s has the count %d after %d for %s, which has %d orders", r.Topic, count, l.got[key], r.Key, l.want[key])
	}
	l.got[key] = count
	return nil
}

// stateRows returns the number of rows in the job's stores after closeWindow.
func (l *ledger) stateRows() int64 {
	rows := int64(len(l.regions)) // of the open window
	for key := range l.want {
		if key.topic == countsTopic {
			rows++
		}
	}
	return rows
}

func (l *ledger) incomplete() (keys int) {
	for key, count := range l.want {
		if l.got[key] != count {
			keys++
		}
	}
	return keys
}
