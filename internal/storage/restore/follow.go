package restore

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
)

// A Follower keeps restored partitions as new as their changelogs, as far as those are committed. One goroutine calls Fetch, which
// waits; all else is to be called under a lock.
type Follower struct {
	restorer *Restorer
	client   *kgo.Client
	jobs     map[Place]*job
	gone     map[Place]bool // no jobs any more, or others: the client still reads for them
	added    map[Place]bool // jobs that the client does not read for yet
}

// A Place is a partition of a changelog.
type Place struct {
	Topic     string
	Partition int32
}

// Place is where the store's changes are.
func (s Store) Place() Place { return Place{s.Topic, s.Part.Number()} }

// NewFollower returns a follower of nothing. Close must be called.
func (r *Restorer) NewFollower() (*Follower, error) {
	cl, err := r.reader()
	return &Follower{restorer: r, client: cl, jobs: map[Place]*job{}, gone: map[Place]bool{}, added: map[Place]bool{}}, err
}

// Close ends what Fetch waits for.
func (f *Follower) Close() { f.client.Close() }

// Add follows the changelog of a partition that was restored.
func (f *Follower) Add(s Store) error {
	pos, ok, err := s.Part.Position()
	if err != nil {
		return err
	}
	if !ok {
		return fmt.Errorf("store %s, partition %d: it was not restored", s.Part.Name(), s.Part.Number())
	}
	f.jobs[s.Place()] = &job{Store: s, next: pos.Offset, end: math.MaxInt64, wall: pos.Wall}
	f.added[s.Place()] = true
	return nil
}

// Remove follows a changelog no more. Nothing is written to its partition after that.
func (f *Follower) Remove(p Place) {
	if f.jobs[p] == nil {
		return
	}
	delete(f.jobs, p)
	if f.added[p] {
		delete(f.added, p)
	} else {
		f.gone[p] = true
	}
}

// Next returns what has the client read for the jobs that there are now. It is to be called before each Fetch, by its goroutine and
// without the lock: the client may wait for a broker.
func (f *Follower) Next() func() {
	gone, added := map[string][]int32{}, map[string]map[int32]kgo.Offset{}
	for p := range f.gone {
		gone[p.Topic] = append(gone[p.Topic], p.Partition)
	}
	for p := range f.added {
		if added[p.Topic] == nil {
			added[p.Topic] = map[int32]kgo.Offset{}
		}
		added[p.Topic][p.Partition] = kgo.NewOffset().At(f.jobs[p].next)
	}
	clear(f.gone)
	clear(f.added)
	return func() {
		f.client.RemoveConsumePartitions(gone)
		f.client.AddConsumePartitions(added)
	}
}

// Fetch waits for changes, or until ctx ends.
func (f *Follower) Fetch(ctx context.Context) kgo.Fetches { return f.client.PollFetches(ctx) }

// Take writes what was fetched, and returns how many bytes that was, and why changelogs cannot be followed any further: they are to
// be removed, and restored.
func (f *Follower) Take(fetches kgo.Fetches) (bytes int64, failed map[Place]error) {
	failed = map[Place]error{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		place := Place{p.Topic, p.Partition}
		j := f.jobs[place]
		if j == nil {
			return // it was removed meanwhile
		}
		_, n, err := f.restorer.apply(j, p.Records)
		bytes += n
		if err == nil && len(j.changes) > 0 {
			err = f.restorer.write(j)
		}
		if err == nil {
			err = partitionError(p.Topic, p.Partition, p.Err)
		}
		if err != nil {
			failed[place] = err
		}
	})
	return bytes, failed
}

// Behind returns how many offsets a changelog is ahead that ended at end when it was asked. If none, the rows are known to be as
// new as that.
func (f *Follower) Behind(p Place, end int64, asked time.Time) (int64, error) {
	j := f.jobs[p]
	switch {
	case j == nil:
		return math.MaxInt64, nil
	case j.next < end:
		return end - j.next, nil
	}
	j.wall = asked.UnixMilli()
	return 0, j.Part.Restore(nil, state.Position{Offset: j.next, Wall: j.wall}, j.Sessions)
}
