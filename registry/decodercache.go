package registry

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/serde"
)

const (
	maxBlock         = 500 * time.Millisecond // longest that a lookup blocks the worker before the record is retried
	timeout          = 10 * time.Second       // per schema lookup
	retryDelay       = 500 * time.Millisecond // after a transient registry error
	replicationDelay = time.Second            // time allowed for registry followers to catch up
	unknownIDTTL     = time.Minute            // how long an unknown ID is cached
)

// decoderCache caches decoders by writer schema ID. It is safe for concurrent use; mu guards known.
type decoderCache[T any] struct {
	limit int
	load  func(ctx context.Context, id schemaID) (decoder[T], error)

	last  atomic.Pointer[cacheEntry[T]] // fast path: consecutive records usually share a schema
	mu    sync.Mutex
	known map[schemaID]*cacheEntry[T]
}

// cacheEntry is the result of looking up one schema ID.
type cacheEntry[T any] struct {
	id      schemaID
	done    chan struct{} // closed once the fields below are set
	read    decoder[T]
	err     error
	until   time.Time // when err expires; zero for never
	missing bool      // the registry has reported the ID as unknown
}

// get returns the decoder for a schema ID.
func (rs *decoderCache[T]) get(id schemaID) (decoder[T], error) {
	if r := rs.last.Load(); r != nil && r.id == id {
		return r.read, nil
	}
	r := rs.find(id)
	select {
	case <-r.done: // saves the timer in topics that alternate between schemas
	default:
		select {
		case <-r.done:
		case <-time.After(maxBlock):
			return nil, serde.Temporary(errors.New("schema registry lookup is still pending"))
		}
	}
	if r.err == nil {
		rs.last.Store(r)
	}
	return r.read, r.err
}

// find returns the entry for an ID, starting a background lookup if it is missing or expired.
func (rs *decoderCache[T]) find(id schemaID) *cacheEntry[T] {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	old := rs.known[id]
	if old != nil && !old.isStale() {
		return old
	}
	r := &cacheEntry[T]{id: id, done: make(chan struct{}), missing: old != nil && old.missing}
	if rs.known == nil || len(rs.known) >= rs.limit {
		rs.known = map[schemaID]*cacheEntry[T]{} // evict everything; IDs still in use are fetched again
	}
	rs.known[id] = r
	go func() {
		defer close(r.done)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		r.read, r.err = rs.load(ctx, id)
		r.setExpiry(time.Now())
	}()
	return r
}

func (r *cacheEntry[T]) isStale() bool {
	select {
	case <-r.done:
		return !r.until.IsZero() && time.Now().After(r.until)
	default:
		return false
	}
}

// setExpiry decides how long an error is cached. An ID counts as unknown only after a second lookup, because a registry
// follower may lag behind the leader.
func (r *cacheEntry[T]) setExpiry(now time.Time) {
	switch {
	case isTransient(r.err):
		r.until = now.Add(retryDelay)
	case !errors.Is(r.err, errUnknown):
	case !r.missing:
		r.missing, r.until = true, now.Add(replicationDelay)
		r.err = serde.Temporary(fmt.Errorf("%w yet", r.err))
	default:
		r.until = now.Add(unknownIDTTL)
	}
}
