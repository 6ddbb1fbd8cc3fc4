package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

const (
	partitions = 8
	valueSize  = 100
	stepsAt    = 8    // a value starts with the record's number, which is followed by the number of steps that it has passed
	groups     = 1000 // keys of the count job; record n is in group n % groups

	minGap = 2 * time.Millisecond // between batches of input, which limits the CPU time that sending takes from the job and the brokers
)

// inputRecord returns the record with a number. Its key is the same number, in decimal.
func inputRecord(n int) *kgo.Record {
	value := make([]byte, valueSize)
	binary.BigEndian.PutUint64(value, uint64(n))
	return &kgo.Record{Key: strconv.AppendInt(nil, int64(n), 10), Value: value}
}

// arrivals returns sorted random times in the period that starts at from. Regular times could keep a fixed phase to the commits.
// The pattern depends only on the rate, the length and the repetition, so all systems get the same one.
func arrivals(rate int, from, length time.Duration, rep int) []time.Duration {
	random := rand.New(rand.NewPCG(uint64(rate)<<16+uint64(rep), uint64(length)))
	due := make([]time.Duration, int(float64(rate)*length.Seconds()+0.5))
	for i := range due {
		due[i] = from + time.Duration(random.Int64N(int64(length)))
	}
	slices.Sort(due)
	return due
}

// send writes a record at each of the times after start, without waiting for acknowledgements.
func (r *run) send(ctx context.Context, start time.Time, due []time.Duration) error {
	for len(due) > 0 {
		if err := sleep.For(ctx, max(due[0]-time.Since(start), minGap)); err != nil {
			return err
		}
		count, _ := slices.BinarySearch(due, time.Since(start)+1)
		r.produce(ctx, r.producer, count)
		due = due[count:]
	}
	return nil
}

// produce passes the next records to a client. A record that cannot be written fails the run.
func (r *run) produce(ctx context.Context, client *kgo.Client, count int) {
	written := func(_ *kgo.Record, err error) {
		if err != nil {
			r.ledger.fail(fmt.Errorf("cannot write the input: %w", err))
		}
	}
	first := r.ledger.add(count, time.Now())
	for n := range count {
		client.Produce(ctx, inputRecord(first+n), written)
	}
}

// sendBacklog writes records in one transaction, so that they become visible to the job at once.
func (r *run) sendBacklog(ctx context.Context, count int) error {
	client, err := r.newClient(kgo.DefaultProduceTopic(r.topic(inputTopic)), kgo.TransactionalID("backlog"),
		kgo.TransactionTimeout(10*time.Minute), kgo.ProducerLinger(20*time.Millisecond), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	r.produce(ctx, client, count)
	if err := client.Flush(ctx); err != nil {
		return err
	}
	measure.FlushPageCache()
	return client.EndTransaction(ctx, kgo.TryCommit)
}
