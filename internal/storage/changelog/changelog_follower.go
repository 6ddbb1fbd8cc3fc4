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
	"github.com/weirstream/weir/state"
)

// Follower applies committed changelog records to restored partitions as they arrive. One goroutine calls Fetch, which
// blocks. The caller must serialize all other methods with a lock.
type Follower struct {
	restorer *Restorer
	client   *kgo.Client
	jobs     map[client.TopicPartition]*job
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
		added: map[client.TopicPartition]bool{}}, err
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
		return fmt.Errorf("store %s, partition %d: cannot follow the changelog before the store is restored", s.Part.Name(), s.Part.Number())
	}
	f.jobs[s.TopicPartition()] = &job{Store: s, next: pos.Offset, end: math.MaxInt64, wall: pos.Wall}
	f.added[s.TopicPartition()] = true
	return nil
}

// Remove stops following a changelog partition. No further writes reach its store.
func (f *Follower) Remove(p client.TopicPartition) {
	if f.jobs[p] == nil {
		return
	}
	delete(f.jobs, p)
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
	return bytes, failed
}

// applyTo writes what was fetched for one store. The client reports some errors separately from the records, so there may be several parts.
func (f *Follower) applyTo(j *job, parts []kgo.FetchPartition) (bytes int64, _ error) {
	for _, p := range parts {
		_, n, err := f.restorer.apply(j, p.Records)
		if bytes += n; err == nil && len(j.changes) > 0 {
			err = f.restorer.write(j)
		}
		if err = cmp.Or(err, partitionError(j.Topic, p.Partition, p.Err)); err != nil {
			return bytes, err
		}
	}
	return bytes, nil
}

// HasReached reports whether a store has all changes before an offset of its changelog.
func (f *Follower) HasReached(p client.TopicPartition, offset int64) bool {
	j := f.jobs[p]
	return j != nil && j.next >= offset
}

// Lag returns how many offsets a store is behind end, the changelog's end offset at time asOf. If the lag is 0, it
// records that the store was current at that time.
func (f *Follower) Lag(p client.TopicPartition, end int64, asOf time.Time) (int64, error) {
	j := f.jobs[p]
	switch {
	case j == nil:
		return math.MaxInt64, nil
	case j.next < end:
		return end - j.next, nil
	}
	j.wall = asOf.UnixMilli()
	return 0, j.Part.Restore(nil, state.Position{Offset: j.next, Wall: j.wall}, j.Sessions)
}
