package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4
	users      = 10_000 // keys of workload c: the first eight bytes of the value
	valueBytes = 100
	eventRate  = 10_000 // records per second of event time
	lateness   = 5_000  // ms; a quarter of the records are out of order by up to this much
	windowMs   = 10_000
	graceMs    = 5_000
)

// A dataset describes the input of a run. Generation is deterministic, so the input can be regenerated to verify the
// results.
type dataset struct {
	Topic string
	N     int
	Keys  int
	Base  int64 // Unix ms of the first record; a multiple of the window size
	Parts int32 // partitions
	Rate  int   // records per second of event time; 0 for eventRate
	Seed  uint64
	Once  bool // emit every key once, in scrambled order, before repeating any
}

// stride is prime, so its multiples modulo the key count visit every key.
const stride = 1<<31 - 1

// A datum is one record of a dataset.
type datum struct {
	Seq, Key, User int
	Ms             int64
}

// each calls f for every record in order, with a random source for the value's padding.
func (d dataset) each(f func(datum, *rand.PCG) error) error {
	r := rand.New(rand.NewPCG(uint64(d.N)+d.Seed, uint64(d.Keys)))
	for i := range d.N {
		rec := datum{Seq: i, Key: r.IntN(d.Keys), User: r.IntN(users), Ms: d.Base + int64(i)*1000/int64(cmp.Or(d.Rate, eventRate))}
		if d.Once && i < d.Keys {
			rec.Key = i * stride % d.Keys
		}
		if r.IntN(4) == 0 {
			rec.Ms -= r.Int64N(lateness)
		}
		rest := rand.NewPCG(uint64(i)+d.Seed, uint64(d.Keys))
		if err := f(rec, rest); err != nil {
			return err
		}
	}
	return nil
}

// headers returns the single header of every record. Production records usually have at least one.
func headers() []kgo.RecordHeader {
	return []kgo.RecordHeader{{Key: "source", Value: []byte("benchmarks")}}
}

func keyOf(k int) []byte { return fmt.Appendf(nil, "key-%08d", k) }

// appendValue appends a record's value: user, sequence number and padding.
func appendValue(v []byte, d datum, rest *rand.PCG) []byte {
	n := len(v)
	v = fmt.Appendf(v, "u%07d;%010d;", d.User, d.Seq)
	for len(v)-n < valueBytes {
		var eight [8]byte
		binary.LittleEndian.PutUint64(eight[:], rest.Uint64())
		for _, b := range eight[:min(8, n+valueBytes-len(v))] {
			v = append(v, 'a'+b%26)
		}
	}
	return v
}

// newProducer returns a client tuned for bulk loading.
func newProducer(addr string) (*kgo.Client, error) {
	return kgo.NewClient(
		kgo.SeedBrokers(addr), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(200_000), kgo.ProducerLinger(5*time.Millisecond),
	)
}

// load creates and fills the dataset's topic, using the Java client's default partitioner.
func (d dataset) load(ctx context.Context, addr string) error {
	cl, err := newProducer(addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := createTopic(ctx, kadm.NewClient(cl), d.Topic, d.Parts); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	failed := func(_ *kgo.Record, err error) {
		if err != nil {
			cancel(err)
		}
	}
	err = d.each(func(rec datum, rest *rand.PCG) error {
		cl.Produce(ctx, &kgo.Record{
			Topic: d.Topic, Key: keyOf(rec.Key), Value: appendValue(nil, rec, rest), Timestamp: time.UnixMilli(rec.Ms), Headers: headers(),
		}, failed)
		return context.Cause(ctx)
	})
	if err == nil {
		err = cl.Flush(ctx)
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err != nil {
		return fmt.Errorf("load topic %s: %w", d.Topic, err)
	}
	return nil
}

// createTopic creates a topic with unlimited retention, because event times are unrelated to the broker's clock.
func createTopic(ctx context.Context, adm *kadm.Client, name string, partitions int32) error {
	forever := "-1"
	if _, err := adm.CreateTopic(ctx, partitions, 1, map[string]*string{"retention.ms": &forever}, name); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	for { // wait for the metadata to propagate
		topics, err := adm.ListTopics(ctx, name)
		if err != nil {
			return fmt.Errorf("find topic %s: %w", name, err)
		}
		if t := topics[name]; t.Err == nil && len(t.Partitions) == int(partitions) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// deleteTopic deletes a topic and waits until its name can be reused.
func deleteTopic(ctx context.Context, adm *kadm.Client, name string) error {
	if _, err := adm.DeleteTopics(ctx, name); err != nil {
		return err
	}
	for {
		topics, err := adm.ListTopics(ctx, name)
		if err != nil || !topics.Has(name) {
			return err
		}
	}
}
