// Package topicio reads bounded ranges of topics and writes transactions, for everything but the workers and the followers of
// changelogs, global tables and database logs, which read without end.
package topicio

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// StallTimeout is how long a read may make no progress. An open transaction holds back a consumer, so it is longer than the default
// transaction timeouts of Weir and of Kafka's producer.
const StallTimeout = 90 * time.Second

// responseBytes keeps an uncompressed response of small records within about client.ReaderBytes once it is decoded. franz-go's default
// is 50 MiB for each broker.
const responseBytes = client.ReaderBytes / 8

// A Range holds the offsets from From up to, but excluding, To.
type Range struct{ From, To int64 }

// Ranges holds one Range for each of some partitions.
type Ranges map[client.TopicPartition]Range

// NewConsumer returns a client for one call of [ScanWith]. It may be used for other requests before.
func NewConsumer(opts ...kgo.Opt) (*client.Consumer, error) {
	return newConsumer(kgo.ReadCommitted(), opts)
}

func newConsumer(isolation kgo.IsolationLevel, opts []kgo.Opt) (*client.Consumer, error) {
	defaults := []kgo.Opt{kgo.FetchMaxBytes(responseBytes)}
	// The last record of a range is often a transaction marker, without which the end of the range would go unnoticed.
	return client.NewConsumer(client.ReaderBytes, slices.Concat(defaults, opts, []kgo.Opt{
		kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	})...)
}

// Scan yields the committed data records in the ranges, in offset order per partition. No range may end beyond its log. An error is
// the last element. If records are deleted before they are read, it wraps client.ErrLogMoved.
func Scan(ctx context.Context, opts []kgo.Opt, ranges Ranges) iter.Seq2[*kgo.Record, error] {
	return ScanAt(ctx, kgo.ReadCommitted(), opts, ranges)
}

// ScanAt is [Scan] with an isolation level.
func ScanAt(ctx context.Context, isolation kgo.IsolationLevel, opts []kgo.Opt, ranges Ranges) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		if ranges.IsEmpty() {
			return
		}
		consumer, err := newConsumer(isolation, opts)
		if err != nil {
			yield(nil, err)
			return
		}
		defer consumer.Close()
		ScanWith(ctx, consumer, ranges)(yield)
	}
}

// ScanWith is [Scan] with a client from [NewConsumer].
func ScanWith(ctx context.Context, consumer *client.Consumer, ranges Ranges) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		for record, err := range scanLog(ctx, consumer, ranges) {
			wanted := err != nil || !record.Attrs.IsControl() && record.Offset < ranges[client.Partition(record.Topic, record.Partition)].To
			if wanted && !yield(record, err) {
				return
			}
		}
	}
}

// scanLog yields all that the consumer receives, including markers. If the last offset of a range is skipped, it also yields the first
// record beyond the range.
func scanLog(ctx context.Context, consumer *client.Consumer, ranges Ranges) iter.Seq2[*kgo.Record, error] {
	return scanLogUntil(ctx, consumer, ranges, func(client.TopicPartition) bool { return false })
}

// scanLogUntil is scanLog, but also ends a range if isDone returns true after one of its records.
func scanLogUntil(
	ctx context.Context, consumer *client.Consumer, ranges Ranges, isDone func(client.TopicPartition) bool,
) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		left := Ranges{}
		from := map[string]map[int32]kgo.Offset{}
		for p, r := range ranges {
			if r.From >= r.To {
				continue
			}
			if from[p.Topic] == nil {
				from[p.Topic] = map[int32]kgo.Offset{}
			}
			left[p], from[p.Topic][p.Partition] = r, kgo.NewOffset().At(r.From)
		}
		consumer.AddConsumePartitions(from)
		for len(left) > 0 {
			fetches, err := poll(ctx, consumer, left)
			if err != nil {
				yield(nil, err)
				return
			}
			complete := map[string][]int32{}
			for record := range fetches.RecordsAll() {
				p := client.Partition(record.Topic, record.Partition)
				r, ok := left[p]
				if !ok {
					continue
				}
				if !yield(record, nil) {
					return
				}
				if left[p] = (Range{record.Offset + 1, r.To}); record.Offset >= r.To-1 || isDone(p) {
					delete(left, p)
					complete[p.Topic] = append(complete[p.Topic], p.Partition)
				}
			}
			consumer.PauseFetchPartitions(complete) // once per poll, because each call copies the set of paused partitions
		}
	}
}

// poll returns the next records, or an error that names a partition of left.
func poll(ctx context.Context, consumer *client.Consumer, left Ranges) (kgo.Fetches, error) {
	limited, cancel := context.WithTimeout(ctx, StallTimeout)
	defer cancel()
	fetches := consumer.PollFetches(limited)
	return fetches, fetchError(ctx, fetches, left)
}

// fetchError returns the first error that concerns left. Any such error ends a scan, and its caller decides on a retry.
func fetchError(ctx context.Context, fetches kgo.Fetches, left Ranges) error {
	for _, e := range fetches.Errors() {
		p, err := client.Partition(e.Topic, e.Partition), e.Err
		if _, ok := left[p]; !ok && e.Topic != "" && e.Partition >= 0 {
			continue // its range is complete
		} else if !ok {
			p = left.first()
		}
		switch class := client.ClassifyFetch(e.Topic, e.Partition, err); {
		case class == client.FetchOutOfRange, class == client.FetchTruncated:
			err = fmt.Errorf("%w: %w", client.ErrLogMoved, err)
		case class == client.FetchIgnored && ctx.Err() == nil:
			err = fmt.Errorf("no record arrived for %v; check the brokers, and for open transactions with streamrun txn list: %w", StallTimeout, err)
		}
		return fmt.Errorf("cannot read %v, from offset %d: %w", p, left[p].From, err)
	}
	return nil
}

// IsEmpty reports whether no range holds an offset.
func (rs Ranges) IsEmpty() bool {
	for _, r := range rs {
		if r.From < r.To {
			return false
		}
	}
	return true
}

// first returns the lowest partition. rs must have one.
func (rs Ranges) first() client.TopicPartition {
	return slices.MinFunc(slices.Collect(maps.Keys(rs)), client.TopicPartition.Compare)
}
