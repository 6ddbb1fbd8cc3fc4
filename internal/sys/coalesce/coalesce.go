// Package coalesce merges the requests of concurrent callers into batches.
package coalesce

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A Group merges concurrent calls of one operation. Its zero value is ready for use.
//
// Unlike a cache or a singleflight.Group, it never answers a call from a batch that began before it. A result is therefore as recent as
// if the caller had sent its own request, and the successive calls of one goroutine keep their order.
type Group[K comparable, V any] struct {
	mu      sync.Mutex
	next    *batch[K, V] // the batch that accepts keys, or nil
	running int          // batches that have begun and not returned
}

// A Func performs the operation for distinct keys. It passes each result to deliver as soon as it has it, from any goroutine, so that a
// slow key does not delay the others. Its error is the result of the remaining keys. ctx is done when no caller waits any longer.
type Func[K comparable, V any] func(ctx context.Context, keys []K, deliver func(K, V, error)) error

// A batch begins when no call has joined it for quietPeriod and earlier batches have returned, or after maxDelay.
const (
	quietPeriod = time.Millisecond
	maxDelay    = 50 * time.Millisecond
)

var errNoResult = errors.New("the batch returned no result for the key")

// A batch is guarded by the mutex of its group.
type batch[K comparable, V any] struct {
	keys     []K
	pending  map[K]*result[V]
	callers  int
	joinedAt time.Time
	cancel   context.CancelFunc
}

type result[V any] struct {
	done  chan struct{} // closed when the other fields are set
	value V
	err   error
}

// Do returns the result of f for each key, or the first error. All callers must pass an equivalent f. If ctx is done, Do returns at once,
// and f may still be running.
func (g *Group[K, V]) Do(ctx context.Context, f Func[K, V], keys ...K) ([]V, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	b, results := g.join(f, keys)
	defer g.leave(b)
	values := make([]V, len(keys))
	for i, r := range results {
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if r.err != nil {
			return nil, r.err
		}
		values[i] = r.value
	}
	return values, nil
}

func (g *Group[K, V]) join(f Func[K, V], keys []K) (*batch[K, V], []*result[V]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		ctx, cancel := context.WithCancel(context.Background())
		g.next = &batch[K, V]{pending: map[K]*result[V]{}, cancel: cancel}
		go g.run(ctx, g.next, f)
	}
	b, results := g.next, make([]*result[V], len(keys))
	b.callers++
	b.joinedAt = time.Now()
	for i, key := range keys {
		if b.pending[key] == nil {
			b.pending[key] = &result[V]{done: make(chan struct{})}
			b.keys = append(b.keys, key)
		}
		results[i] = b.pending[key]
	}
	return b, results
}

func (g *Group[K, V]) leave(b *batch[K, V]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	b.callers--
	if b.callers > 0 {
		return
	}
	b.cancel()
	if g.next == b {
		g.next = nil
	}
}

func (g *Group[K, V]) run(ctx context.Context, b *batch[K, V], f Func[K, V]) {
	for deadline := time.Now().Add(maxDelay); !g.begin(b, deadline); {
		select {
		case <-time.After(quietPeriod):
		case <-ctx.Done():
			return
		}
	}
	err := f(ctx, b.keys, func(key K, value V, err error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		b.deliver(key, value, err)
	})
	if err == nil {
		err = errNoResult
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	var none V
	for key := range b.pending {
		b.deliver(key, none, err)
	}
}

// begin closes a batch to further keys if it is due, and reports whether it was.
func (g *Group[K, V]) begin(b *batch[K, V], deadline time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	isQuiet := g.running == 0 && time.Since(b.joinedAt) >= quietPeriod
	isDue := isQuiet || !time.Now().Before(deadline)
	if g.next != b || !isDue {
		return false
	}
	g.next = nil
	g.running++
	return true
}

// deliver ignores a key that is unknown or already has a result.
func (b *batch[K, V]) deliver(key K, value V, err error) {
	if r := b.pending[key]; r != nil {
		delete(b.pending, key)
		r.value, r.err = value, err
		close(r.done)
	}
}

// Share is like Do for an operation that takes one key at a time. Callers with equal keys share one call of f.
func (g *Group[K, V]) Share(ctx context.Context, f func(context.Context, K) (V, error), key K) (value V, _ error) {
	values, err := g.Do(ctx, func(ctx context.Context, keys []K, deliver func(K, V, error)) error {
		var calls sync.WaitGroup
		for _, key := range keys {
			calls.Go(func() {
				value, err := f(ctx, key)
				deliver(key, value, err)
			})
		}
		calls.Wait()
		return nil
	}, key)
	if err != nil {
		return value, err
	}
	return values[0], nil
}

// A Call is like a Group, for an operation without arguments.
type Call[V any] struct{ group Group[struct{}, V] }

// Do returns the result of a call of f that began after Do was called.
func (c *Call[V]) Do(ctx context.Context, f func(context.Context) (V, error)) (V, error) {
	return c.group.Share(ctx, func(ctx context.Context, _ struct{}) (V, error) { return f(ctx) }, struct{}{})
}

// A Check is a Call whose only result is an error.
type Check struct{ call Call[struct{}] }

// Do returns the result of a call of f that began after Do was called.
func (c *Check) Do(ctx context.Context, f func(context.Context) error) error {
	_, err := c.call.Do(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, f(ctx) })
	return err
}
