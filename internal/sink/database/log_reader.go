package database

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

const (
	// fetchWait is how long a broker may hold a fetch request. A partition that resumes is missing from the request in flight, so this
	// is also its delay.
	fetchWait = 100 * time.Millisecond
	// assignDelayPerPartition spaces out the changes of the assignment. Each reads the topic's metadata and may cancel all fetches, and
	// partitions whose writes keep failing must not prevent the others from being read.
	assignDelayPerPartition = 2 * time.Millisecond
	// minBatchBytes is the usual size limit of a Kafka batch, which even the smallest fetch can return.
	minBatchBytes = 1 << 20
)

// A logReader reads a sink's log topic for all followers of an instance, because each Kafka client loads the metadata of the whole
// topic. It queues the records, and pauses a partition whose queue is full. It waits for the followers only at maxBytes, because
// each of many partitions could otherwise hold a whole batch in its queue, and another in its write.
type logReader struct {
	topic      string
	batchBytes int              // size of keys and values at which a poll returns no further records
	shareBytes int              // the most that one queue holds before it is full; raises batchBytes for stream.Batches
	client     *client.Consumer // also produces dead letters
	maxBytes   int64            // of all queued records and those being written, at which it stops fetching
	released   chan struct{}    // signals that usedBytes has shrunk

	// These fields belong to run.
	assigned   map[int32]bool // a partition without a subscription stays assigned, and is paused
	assignedAt time.Time

	mu            sync.Mutex // guards the fields below and the subscriptions
	subscriptions map[int32]*subscription
	pending       map[int32]*subscription // not yet assigned
	freeBytes     int64                   // negative if the queues exceed their budget
	usedBytes     int64                   // see maxBytes
	interrupt     context.CancelFunc      // ends the current poll
}

// newLogReader returns a reader without subscriptions. The caller must call run.
func newLogReader(c *Config, topic string) (*logReader, error) {
	responseBytes := min(c.QueueBytes/4, client.ReaderBytes)
	defaults := []kgo.Opt{kgo.FetchMaxPartitionBytes(c.Fetch), kgo.FetchMaxBytes(int32(responseBytes)), kgo.FetchMaxWait(fetchWait)}
	cl, err := client.NewConsumer(responseBytes, slices.Concat(defaults, c.Options, []kgo.Opt{
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		// Dead letters are written at least once, so idempotence is not needed.
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytesFn(c.Catalog.MaxBytes),
	})...)
	if err != nil {
		return nil, fmt.Errorf("cannot create the consumer of topic %s: %w", topic, err)
	}
	return &logReader{
		topic: topic, client: cl, assigned: map[int32]bool{}, subscriptions: map[int32]*subscription{}, pending: map[int32]*subscription{},
		batchBytes: max(int(c.Fetch), minBatchBytes), freeBytes: c.QueueBytes, interrupt: func() {},
		shareBytes: int(c.QueueBytes / 2), maxBytes: 2 * c.QueueBytes, released: make(chan struct{}, 1),
	}, nil
}

// subscribe returns once the partition is being read from the given offset. The caller must close the subscription.
func (r *logReader) subscribe(ctx context.Context, partition int32, from int64, b *batcher) (*subscription, error) {
	s := &subscription{reader: r, partition: partition, from: from, batcher: b, changed: make(chan struct{}, 1)}
	r.mu.Lock()
	if ctx.Err() == nil { // a stopped follower must not replace its successor
		r.pending[partition] = s
		r.interrupt()
	}
	r.mu.Unlock()
	select {
	case <-s.changed:
		return s, nil
	case <-ctx.Done():
		s.close()
		return nil, ctx.Err()
	}
}

// run reads until ctx is done, then closes the client. It assigns partitions only between polls, so a subscription never receives
// records that were fetched for an earlier one.
func (r *logReader) run(ctx context.Context) {
	defer r.client.Close()
	for ctx.Err() == nil {
		r.distribute(r.poll(ctx))
		if !time.Now().Before(r.nextAssignment()) {
			r.assignPending()
		}
	}
}

func (r *logReader) nextAssignment() time.Time {
	return r.assignedAt.Add(fetchWait + time.Duration(len(r.assigned))*assignDelayPerPartition)
}

// poll waits for records or memory for them, for a new subscription, or until the pending ones are due.
func (r *logReader) poll(ctx context.Context) kgo.Fetches {
	var cancel context.CancelFunc
	r.mu.Lock()
	if len(r.pending) > 0 {
		ctx, cancel = context.WithDeadline(ctx, r.nextAssignment())
	} else {
		ctx, cancel = context.WithCancel(ctx)
		r.interrupt = cancel
	}
	isFull := r.usedBytes >= r.maxBytes
	r.mu.Unlock()
	defer cancel()
	if !isFull {
		return r.client.PollFetches(ctx)
	}
	select {
	case <-r.released:
	case <-ctx.Done():
	}
	return nil
}

// release ends the use of memory. The caller must hold r.mu.
func (r *logReader) release(bytes int64) {
	r.usedBytes -= bytes
	select {
	case r.released <- struct{}{}:
	default:
	}
}

func (r *logReader) assignPending() {
	var all, reassigned []int32
	offsets := map[int32]kgo.Offset{}
	r.mu.Lock()
	for partition, s := range r.pending {
		if r.assigned[partition] {
			reassigned = append(reassigned, partition)
		}
		all = append(all, partition)
		offsets[partition] = kgo.NewOffset().At(s.from)
		r.assigned[partition], r.subscriptions[partition] = true, s
		s.notify()
	}
	clear(r.pending)
	r.mu.Unlock()
	if len(all) == 0 {
		return
	}
	r.client.RemoveConsumePartitions(map[string][]int32{r.topic: reassigned})
	r.client.ResumeFetchPartitions(map[string][]int32{r.topic: all})
	r.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: offsets})
	r.assignedAt = time.Now()
}

// endsSubscription reports whether the writer of a partition must learn of a fetch error.
func endsSubscription(p kgo.FetchTopicPartition) bool {
	switch client.ClassifyFetch(p.Topic, p.Partition, p.Err) {
	case client.FetchIgnored, client.FetchNoMetadata:
		return false
	case client.FetchRetriable: // the client retries by itself, but only the writer can report an error that lasts
		return !client.IsTransient(p.Err)
	}
	return true
}

// distribute passes records and errors to their subscriptions.
func (r *logReader) distribute(fetches kgo.Fetches) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var pause []int32
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if !endsSubscription(p) {
			p.Err = nil
		}
		switch s := r.subscriptions[p.Partition]; {
		case s != nil:
			s.add(p.Records, p.LastStableOffset, p.Err)
			if s.isFull() {
				s.paused = true
				pause = append(pause, p.Partition)
			}
		case p.Partition >= 0:
			pause = append(pause, p.Partition)
		case p.Err != nil:
			for _, s := range r.subscriptions {
				s.add(nil, 0, p.Err)
			}
		}
	})
	if len(pause) > 0 {
		r.client.PauseFetchPartitions(map[string][]int32{r.topic: pause})
	}
	// A large batch that waits in a quiet partition must yield its memory, or the busy partitions could collect only small ones.
	for _, s := range r.subscriptions {
		if s.batcher.isWaiting.Load() && s.isFull() {
			s.notify()
		}
	}
}
