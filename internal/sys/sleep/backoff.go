package sleep

import (
	"context"
	"time"
)

// A Backoff is a delay that begins at Min, and doubles with each use until it reaches Max. It adds no jitter.
type Backoff struct {
	Min, Max time.Duration

	uses int
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.uses++
	return Doubled(b.Min, b.uses-1, b.Max)
}

// Wait sleeps for the next delay; see [For].
func (b *Backoff) Wait(ctx context.Context) error { return For(ctx, b.Next()) }

// Reset makes the next delay Min again.
func (b *Backoff) Reset() { b.uses = 0 }

// Doubled returns d doubled n times, but at most limit. It is for callers that count their attempts anyway.
func Doubled(d time.Duration, n int, limit time.Duration) time.Duration {
	for ; n > 0 && d > 0; n-- {
		if d > limit/2 {
			return limit
		}
		d *= 2
	}
	return min(d, limit)
}
