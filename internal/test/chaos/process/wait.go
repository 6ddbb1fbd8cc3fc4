package process

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Await asks every few ms until f says yes; it returns false after the limit.
func Await(ctx context.Context, limit time.Duration, f func() bool) bool {
	deadline := time.Now().Add(limit)
	for !f() {
		if time.Now().After(deadline) || sleep.For(ctx, 5*time.Millisecond) != nil {
			return false
		}
	}
	return true
}
