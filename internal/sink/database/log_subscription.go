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
	changed   chan struct{} // signals the assignment, and after that new records or an error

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

func (s *subscription) add(records []*kgo.Record, err error) {
	for _, r := range records {
		detach(r)
		s.account(memoryOf(r))
		s.reader.usedBytes += memoryOf(r)
	}
	s.queue = append(s.queue, records...)
	if err != nil && s.err == nil {
		s.err = &brokersError{fmt.Errorf("cannot fetch from topic %s, partition %d: %w", s.reader.topic, s.partition, err)}
	}
	s.notify()
}

// poll returns up to limit records, or none after pollTimeout. An error takes precedence over queued records, which a truncated log may
// have lost. The caller must have finished with the records of the previous call.
func (s *subscription) poll(ctx context.Context, limit int) ([]*kgo.Record, error) {
	for timeout := time.After(pollTimeout); ctx.Err() == nil; {
		s.reader.mu.Lock()
		records, err := s.take(limit)
		s.reader.mu.Unlock()
		if len(records) > 0 || err != nil {
			return records, err
		}
		select {
		case <-s.changed:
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
	n := 0
	for size := 0; n < min(limit, len(s.queue)) && size < s.reader.batchBytes; n++ {
		size += len(s.queue[n].Key) + len(s.queue[n].Value)
	}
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

// close discards the queue. The reader pauses the partition when it next receives records of it.
func (s *subscription) close() {
	r := s.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	r.release(s.bytes + s.taken)
	s.taken = 0
	s.account(-s.bytes)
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
