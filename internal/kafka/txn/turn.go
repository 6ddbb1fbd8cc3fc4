package txn

import (
	"context"
	"sync"
)

// A turn is one goroutine's at a time. Its zero value is free. Brokers are asked while it is held, which may take long: so
// who waits for it can give up, as nobody can who waits for a sync.Mutex.
type turn struct {
	once  sync.Once
	taken chan struct{}
}

// take waits for the turn until ctx ends.
func (t *turn) take(ctx context.Context) error {
	t.once.Do(func() { t.taken = make(chan struct{}, 1) })
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// give lets another have it.
func (t *turn) give() { <-t.taken }
