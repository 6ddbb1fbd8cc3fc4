package flow

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// maxDelay keeps a backoff with jitter within the range of a Duration.
const maxDelay = time.Duration(math.MaxInt64 / 2)

// Delay returns the backoff before a retry; the first retry is number 1. seed identifies the record; see Jitter.
func (p *Policy) Delay(retry int, seed uint64) time.Duration {
	return Jitter(sleep.Doubled(p.Wait, retry-1, maxDelay), seed, retry)
}

// Jitter returns a duration within 20% of d, so that records that failed together are not retried together. It is a
// function of seed instead of a random source, which keeps simulations repeatable and needs no lock. Seed 0 disables it.
func Jitter(d time.Duration, seed uint64, retry int) time.Duration {
	if d <= 0 || seed == 0 {
		return max(d, 0)
	}
	seed = PartOf(seed, retry)
	// The finalizer of SplitMix64 makes consecutive seeds independent.
	seed = (seed ^ seed>>30) * 0xBF58476D1CE4E5B9
	seed = (seed ^ seed>>27) * 0x94D049BB133111EB
	spread := d / 5
	return d - spread + time.Duration((seed^seed>>31)%uint64(2*spread+1))
}

// JitterSeed identifies the current record for Policy.Delay.
func (c *Context) JitterSeed() uint64 {
	if c.Env.ExactBackoff {
		return 0
	}
	seed := PartOf(uint64(c.Time)^c.Part, int(c.Env.Partition))
	if c.Source != nil {
		return PartOf(seed, int(c.Source.Offset))
	}
	for _, b := range c.RawKey {
		seed = PartOf(seed, int(b))
	}
	return seed
}
