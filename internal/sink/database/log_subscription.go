package database

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A subscription queues the records of one partition for one claim. The reader's mutex guards it: poll and close take that mutex, and
// the other methods require it.
type subscription struct {
	reader    *logReader
	partition int32
	from      int64
	changed   chan struct{} // signals the assignment, and after that new records, a lack of memory or an error
	batcher   *batcher

	queue  []*kgo.Record
	bytes  int64 // memory of queue
	taken  int64 // memory of the records that the last poll returned
	paused bool
	err    error
}

func (s *subscription) notify() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// isFull reports whether the queue takes more memory than is left for all queues. A single busy partition can thus use half of the
// budget, and an empty queue can receive one fetch while others are blocked, unless those hold logReader.maxBytes.
func (s *subscription) isFull() bool { return s.bytes > max(s.reader.freeBytes, 0) }

func (s *subscription) account(bytes int64) {
	s.bytes += bytes
	s.reader.freeBytes -= bytes
}

func (s *subscription) add(records []*kgo.Record, lastStable int64, err error) {
	for _, r := range records {
		detach(r)
		s.account(memoryOf(r))
		s.reader.usedBytes += memoryOf(r)
	}
	s.queue = append(s.queue, records...)
	s.batcher.add(records, lastStable)
	if err != nil && s.err == nil {
		s.err = &brokersError{fmt.Errorf("cannot fetch from topic %s, partition %d: %w", s.reader.topic, s.partition, err)}
	}
	s.notify()
}

// poll returns up to limit records that are due, with the transaction markers around them, or nothing after pollTimeout. An error takes
// precedence over queued records, which a truncated log may have lost. The caller must have finished with the records of the previous call.
func (s *subscription) poll(ctx context.Context, limit int) ([]*kgo.Record, error) {
	for timeout := time.After(pollTimeout); ctx.Err() == nil; {
		s.reader.mu.Lock()
		var due <-chan time.Time
		allowed := limit
		if wait := s.batcher.remainingWait(s.queue, s.isFull()); wait > 0 {
			due, allowed = time.After(wait), 0
		}
		records, err := s.take(allowed)
		s.reader.mu.Unlock()
		if len(records) > 0 || err != nil {
			return records, err
		}
		select {
		case <-s.changed:
		case <-s.batcher.flushed:
		case <-due:
		case <-ctx.Done():
		case <-timeout:
			return nil, nil
		}
	}
	return nil, ctx.Err()
}

func (s *subscription) take(limit int) ([]*kgo.Record, error) {
	s.reader.release(s.taken)
	if s.taken = 0; s.err != nil {
		return nil, s.err
	}
	n, count := s.nextBatch(limit)
	s.batcher.remove(count)
	records := slices.Clone(s.queue[:n])
	clear(s.queue[:n])
	s.queue = s.queue[n:]
	for _, r := range records {
		s.taken += memoryOf(r)
	}
	s.account(-s.taken)
	if s.paused && !s.isFull() {
		s.paused = false
		s.reader.client.ResumeFetchPartitions(map[string][]int32{s.reader.topic: {s.partition}})
	}
	return records, nil
}

// nextBatch returns the length of the next batch in the queue, with and without transaction markers.
func (s *subscription) nextBatch(limit int) (length, records int) {
	maxBytes := s.reader.batchBytes
	if s.batcher.size > 0 {
		maxBytes = max(maxBytes, s.reader.shareBytes)
	}
	for size := 0; length < len(s.queue) && size < maxBytes; length++ {
		r := s.queue[length]
		if isRecord(r) {
			if records == limit {
				break
			}
			records++
		}
		size += len(r.Key) + len(r.Value)
	}
	return length, records
}

// close discards the queue. The reader pauses the partition when it next receives records of it.
func (s *subscription) close() {
	r := s.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	r.release(s.bytes + s.taken)
	s.taken = 0
	s.account(-s.bytes)
	s.batcher.reset()
	if r.pending[s.partition] == s {
		delete(r.pending, s.partition)
	}
	if r.subscriptions[s.partition] == s {
		delete(r.subscriptions, s.partition)
	}
}

// detach copies the bytes of a record. Otherwise a slow partition would keep whole fetch responses in memory.
func detach(r *kgo.Record) {
	r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	for i, h := range r.Headers {
		r.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}
}

func memoryOf(r *kgo.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += int(unsafe.Sizeof(h)) + len(h.Key) + len(h.Value)
	}
	return client.RecordOverhead + int64(n)
}
