package txn

import (
	"context"
	"sync"
)

// ctxMutex is a mutex whose waiters can be canceled, for locks held across slow broker requests. The zero value is
// unlocked.
type ctxMutex struct {
	once  sync.Once
	taken chan struct{}
}

// lock acquires the mutex, or returns an error if ctx is done first.
func (t *ctxMutex) lock(ctx context.Context) error {
	t.once.Do(func() { t.taken = make(chan struct{}, 1) })
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *ctxMutex) unlock() { <-t.taken }
