package changelog

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/store"
)

// Follower applies committed changelog records to restored partitions as they arrive. One goroutine calls Fetch, which
// blocks. The caller must serialize all other methods with a lock.
type Follower struct {
	// JoinDelay, if set before Add, is how long the records of outer joins wait before they are written; see delayQueue. Apply must then
	// be called regularly, even without records.
	JoinDelay time.Duration

	restorer *Restorer
	client   *client.Consumer
	jobs     map[client.TopicPartition]*job
	delayed  map[*job]*delayQueue
	removed  map[client.TopicPartition]bool // partitions that the client has yet to stop consuming
	added    map[client.TopicPartition]bool // partitions that the client has yet to start consuming
}

// TopicPartition returns the store's changelog partition.
func (s Store) TopicPartition() client.TopicPartition {
	return client.Partition(s.Topic, s.Part.Number())
}

// NewFollower returns a follower with no partitions. The caller must call Close.
func (r *Restorer) NewFollower() (*Follower, error) {
	cl, err := r.reader()
	return &Follower{restorer: r, client: cl, jobs: map[client.TopicPartition]*job{}, removed: map[client.TopicPartition]bool{},
		added: map[client.TopicPartition]bool{}, delayed: map[*job]*delayQueue{}}, err
}

// Close closes the Kafka client and unblocks Fetch.
func (f *Follower) Close() { f.client.Close() }

// Add follows the changelog of a partition that was restored.
func (f *Follower) Add(s Store) error {
	pos, ok, err := s.Part.Position()
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("internal error: store %s, partition %d: cannot follow the changelog before the store is restored; "+
			"report this as a bug in Weir", s.Part.Name(), s.Part.Number())
	}
	j := &job{Store: s, next: pos.Offset, end: math.MaxInt64, wall: pos.Wall}
	f.jobs[s.TopicPartition()], f.added[s.TopicPartition()] = j, true
	if f.JoinDelay > 0 && (s.Outer[0] || s.Outer[1]) {
		f.delayed[j] = newDelayQueue(j.next)
	}
	return nil
}

// Remove stops following a changelog partition, and writes its delayed records. No further writes reach its store.
func (f *Follower) Remove(p client.TopicPartition) {
	j := f.jobs[p]
	if j == nil {
		return
	}
	if q := f.delayed[j]; q != nil {
		_ = f.write(j, q.take(time.Time{}, 0)) // after a failure, the next restore fetches them again
	}
	delete(f.jobs, p)
	delete(f.delayed, j)
	if f.added[p] {
		delete(f.added, p)
	} else {
		f.removed[p] = true
	}
}

// Next returns a function that applies pending Add and Remove calls to the client. The fetching goroutine must run it
// before each Fetch, without the lock, because it may block on a broker.
func (f *Follower) Next() func() {
	gone, added := map[string][]int32{}, map[string]map[int32]kgo.Offset{}
	for p := range f.removed {
		gone[p.Topic] = append(gone[p.Topic], p.Partition)
	}
	for p := range f.added {
		if added[p.Topic] == nil {
			added[p.Topic] = map[int32]kgo.Offset{}
		}
		added[p.Topic][p.Partition] = kgo.NewOffset().At(f.jobs[p].next)
	}
	clear(f.removed)
	clear(f.added)
	return func() {
		f.client.RemoveConsumePartitions(gone)
		f.client.AddConsumePartitions(added)
	}
}

// Fetch waits for changes, or until ctx ends.
func (f *Follower) Fetch(ctx context.Context) kgo.Fetches { return f.client.PollFetches(ctx) }

// Apply writes fetched records to their stores and returns the byte count. The caller must remove and restore the
// failed partitions.
//
// It writes the stores concurrently. A change to a row with a deadline needs a lookup, which makes it about as expensive as in the
// active task, so one goroutine could not keep up with the workers of another instance.
func (f *Follower) Apply(fetches kgo.Fetches) (bytes int64, failed map[client.TopicPartition]error) {
	fetched := map[*job][]kgo.FetchPartition{}
	for j, q := range f.delayed {
		if len(q.records) > 0 {
			fetched[j] = nil
		}
	}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if j := f.jobs[client.Partition(p.Topic, p.Partition)]; j != nil { // otherwise it was removed meanwhile
			fetched[j] = append(fetched[j], p.FetchPartition)
		}
	})
	var (
		writers errgroup.Group
		mu      sync.Mutex
	)
	failed = map[client.TopicPartition]error{}
	writers.SetLimit(runtime.GOMAXPROCS(0))
	for j, parts := range fetched {
		writers.Go(func() error {
			n, err := f.applyTo(j, parts)
			mu.Lock()
			defer mu.Unlock()
			if bytes += n; err != nil {
				failed[j.TopicPartition()] = err
			}
			return nil
		})
	}
	_ = writers.Wait() // the errors are in failed
	for p := range failed {
		delete(f.delayed, f.jobs[p]) // writing them would move the position past the records that have failed
	}
	return bytes, failed
}

// applyTo writes what was fetched for one store. The client reports some errors separately from the records, so there may be several parts.
func (f *Follower) applyTo(j *job, parts []kgo.FetchPartition) (bytes int64, _ error) {
	var recs []*kgo.Record
	var fetchErr error
	for _, p := range parts {
		recs = append(recs, p.Records...)
		if fetchErr = partitionError(j.Topic, p.Partition, p.Err); fetchErr != nil {
			break
		}
	}
	for _, rec := range recs {
		bytes += int64(len(rec.Key) + len(rec.Value))
	}
	if f.delayed[j] != nil {
		recs = f.delay(j, recs)
	}
	return bytes, cmp.Or(f.write(j, recs), fetchErr)
}

// delay queues the fetched records of a store, and returns those that are due. All queues together take as much memory as one fetch.
func (f *Follower) delay(j *job, fetched []*kgo.Record) (due []*kgo.Record) {
	q, now := f.delayed[j], f.restorer.Now()
	for _, rec := range fetched {
		j.seen(rec.Offset, rec.ProducerID, rec.ProducerEpoch) // the store may lack an earlier record because of this one
		q.add(rec, now)
		rec.Recycle()
	}
	return q.take(now.Add(-f.JoinDelay), f.restorer.readerBytes()/4/int64(len(f.delayed)))
}

func (f *Follower) write(j *job, recs []*kgo.Record) error {
	if _, _, err := f.restorer.apply(j, recs); err != nil || len(j.changes) == 0 {
		return err
	}
	return f.restorer.write(j)
}

// received returns the offset after the last record that was written or is delayed.
func (f *Follower) received(j *job) int64 {
	if q := f.delayed[j]; q != nil {
		return q.next
	}
	return j.next
}

// HasReached reports whether a store has received all changes before an offset of its changelog.
func (f *Follower) HasReached(p client.TopicPartition, offset int64) bool {
	j := f.jobs[p]
	return j != nil && f.received(j) >= offset
}

// Lag returns how many offsets a store is behind end, the changelog's end offset at time asOf. If the lag is 0, it
// records that the store was current at that time.
func (f *Follower) Lag(p client.TopicPartition, end int64, asOf time.Time) (int64, error) {
	j := f.jobs[p]
	switch {
	case j == nil:
		return math.MaxInt64, nil
	case f.received(j) < end:
		return end - f.received(j), nil
	case j.next < end:
		asOf = asOf.Add(-f.JoinDelay)
	}
	j.wall = asOf.UnixMilli()
	return 0, j.Part.Restore(nil, store.Position{Offset: j.next, Wall: j.wall}, j.Sessions)
}
