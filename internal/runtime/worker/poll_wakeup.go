package worker

import (
	"context"
	"errors"
	"sync"
	"time"
)

// waker interrupts a blocking poll. It is safe for concurrent use.
type waker struct {
	mu     sync.Mutex
	cancel context.CancelFunc
	woken  bool
}

// wake interrupts the current or the next poll.
func (w *waker) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.woken = true
	if w.cancel != nil {
		w.cancel()
	}
}

// launch runs call in a new goroutine, and then interrupts the poll.
func (w *waker) launch(call func()) {
	go func() {
		defer w.wake()
		growStack(0)
		call()
	}()
}

// growStack grows the stack of a new goroutine to 16 KiB. Growing it in the middle of a call would copy and adjust all frames, several
// times, which costs as much as a short call itself.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	return frame[i]
}

// withTimeout returns a context that is canceled after d or by wake.
func (w *waker) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, d)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.woken {
		cancel()
	}
	w.woken, w.cancel = false, cancel
	return ctx, cancel
}

// sleep waits for d, and reports whether it was not interrupted.
func (w *waker) sleep(ctx context.Context, d time.Duration) bool {
	ctx, cancel := w.withTimeout(ctx, d)
	defer cancel()
	<-ctx.Done()
	return errors.Is(ctx.Err(), context.DeadlineExceeded)
}
