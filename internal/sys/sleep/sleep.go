// Package sleep provides a sleep that a context can cancel, and the doubling backoff of retry loops.
package sleep

import (
	"context"
	"time"
)

// For sleeps for d. If ctx ends before that, it returns the context's error at once.
func For(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
