package fileimport

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
)

// Headers on the first record of each partition. They hold the data set's name, and its record count and checksum.
const (
	originHeader = "loaded-from"
	sumHeader    = "loaded-sum"
)

// A topicWriter produces a data set to a topic, resuming an interrupted load if there was one.
type topicWriter struct {
	client     *kgo.Client
	topic      string
	data       string // data set name
	endOffsets map[int32]int64
	origins    map[int32]origin // only for non-empty partitions

	count int
	sum   string // checksum of all records
}

// An origin holds the load headers of a partition's first record.
type origin struct {
	data  string
	count int
	sum   string
}

// newTopicWriter reads the topic's end offsets and the headers of any earlier load.
func newTopicWriter(ctx context.Context, client *kgo.Client, topic, data string) (*topicWriter, error) {
	f := &topicWriter{client: client, topic: topic, data: data, endOffsets: map[int32]int64{}, origins: map[int32]origin{}}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s: cannot list end offsets: %w", topic, err)
	}
	for p, end := range ends[topic] {
		if f.endOffsets[p] = end.Offset; end.Offset > 0 {
			if f.origins[p], err = originOf(ctx, client, topic, p); err != nil {
				return nil, err
			}
		}
	}
	return f, nil
}

func originOf(ctx context.Context, cl *kgo.Client, topic string, partition int32) (o origin, err error) {
	reader, err := client.NewConsumer(client.ReaderBytes, append(cl.Opts(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {partition: kgo.NewOffset().AtStart()},
	}))...)
	if err != nil {
		return o, err
	}
	defer reader.Close()
	fetches := reader.PollRecords(ctx, 1)
	if err := errors.Join(fetches.Err0(), ctx.Err()); err != nil {
		return o, fmt.Errorf("topic %s: cannot read its first record: %w", topic, err)
	}
	for _, r := range fetches.Records() {
		for _, h := range r.Headers {
			switch h.Key {
			case originHeader:
				o.data = string(h.Value)
			case sumHeader:
				_, _ = fmt.Sscan(string(h.Value), &o.count, &o.sum) // a malformed header is treated as absent
			}
		}
	}
	return o, nil
}

// A recordSource calls use for each record in order, and stops at the first error.
type recordSource func(use func(*kgo.Record) error) error

// check verifies that any previously loaded data set is a prefix of the current one. scan must call begin before each
// pass over the records.
func (f *topicWriter) check(scan func(begin func(), use func(*kgo.Record) error) error) error {
	var before origin
	for _, o := range f.origins {
		if o.data == f.data && o.count > before.count {
			before = o
		}
	}
	var s checksum
	sum := ""
	err := scan(func() { s, f.count = checksum{h: sha256.New()}, 0 }, func(r *kgo.Record) error {
		s.add(r)
		if f.count++; f.count == before.count {
			sum = s.String()
		}
		return nil
	})
	if err != nil {
		return err
	}
	f.sum = s.String()
	if before.count > f.count || sum != before.sum {
		return fmt.Errorf("topic %s was loaded from %s, whose contents or load options have changed"+remedy.List(
			"with the embedded broker, remove the state directory to reload it",
			"with the embedded broker, use another --state-dir to keep the earlier run",
			"with --brokers, delete the topics",
		), f.topic, f.data)
	}
	return nil
}

type checksum struct{ h hash.Hash }

func (s checksum) add(r *kgo.Record) {
	var b [20]byte
	binary.BigEndian.PutUint32(b[:], uint32(len(r.Key)))
	binary.BigEndian.PutUint32(b[4:], uint32(len(r.Value)))
	binary.BigEndian.PutUint32(b[8:], uint32(r.Partition))
	if !r.Timestamp.IsZero() {
		binary.BigEndian.PutUint64(b[12:], uint64(r.Timestamp.UnixMilli()))
	}
	s.h.Write(b[:])
	s.h.Write(r.Key)
	s.h.Write(r.Value)
}

func (s checksum) String() string { return fmt.Sprintf("%x", s.h.Sum(nil)[:16]) }

// maxBufferedBytes is the amount of data produced between flushes.
const maxBufferedBytes = 16 << 20

// write produces the records that are not yet in the topic and returns their count.
func (f *topicWriter) write(ctx context.Context, records recordSource) (int, error) {
	seen := map[int32]int64{} // record count by partition
	written, waiting := 0, 0
	var failed atomic.Pointer[error]
	err := records(func(r *kgo.Record) error {
		n := seen[r.Partition]
		seen[r.Partition]++
		if n == 0 {
			if o, held := f.origins[r.Partition]; held && o.data != f.data {
				return fmt.Errorf("topic %s contains records that are not from %s"+remedy.List(
					"to continue the earlier run, use the same --data or --load as before",
					"to start again with the embedded broker, use another --state-dir",
					"to start again with --brokers, delete the topics",
				), f.topic, f.data)
			}
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: originHeader, Value: []byte(f.data)},
				kgo.RecordHeader{Key: sumHeader, Value: fmt.Appendf(nil, "%d %s", f.count, f.sum)})
		}
		if n < f.endOffsets[r.Partition] {
			return nil
		}
		written++
		if waiting += len(r.Key) + len(r.Value) + 100; waiting > maxBufferedBytes {
			waiting = 0
			if err := f.client.Flush(ctx); err != nil {
				return err
			}
		}
		f.client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
		if err := failed.Load(); err != nil {
			return *err
		}
		return nil
	})
	err = errors.Join(err, f.client.Flush(ctx))
	if first := failed.Load(); first != nil && !errors.Is(err, *first) {
		err = errors.Join(*first, err)
	}
	if err != nil {
		return written, fmt.Errorf("cannot load records: %w", err)
	}
	return written, nil
}

// Write produces records of one topic, in order and to their assigned partitions, and returns the number written. It is
// idempotent: it uses each partition's end offset to skip records that an earlier load wrote. data names the data set.
// Write fails if the topic contains a different one.
func Write(ctx context.Context, client *kgo.Client, records []*kgo.Record, data string) (int, error) {
	if len(records) == 0 {
		return 0, errors.New("no records to load")
	}
	f, err := newTopicWriter(ctx, client, records[0].Topic, data)
	if err != nil {
		return 0, err
	}
	all := func(use func(*kgo.Record) error) error {
		for _, r := range records {
			if err := use(r); err != nil {
				return err
			}
		}
		return nil
	}
	if err := f.check(func(begin func(), use func(*kgo.Record) error) error { begin(); return all(use) }); err != nil {
		return 0, err
	}
	return f.write(ctx, all)
}
