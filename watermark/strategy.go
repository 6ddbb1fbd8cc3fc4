package watermark

import (
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Strategy defines how a source derives watermarks from record timestamps. The zero value equals Bounded(0). All
// durations must be whole milliseconds. A Strategy is immutable, comparable with == and safe for concurrent use.
type Strategy eventtime.Strategy

// Bounded returns a strategy that tolerates records up to d out of order within a partition: the partition's watermark
// is its highest event time minus d. Older records may be late.
func Bounded(d time.Duration) Strategy { return Strategy(eventtime.Bounded(d)) }

// Idle sets the idle timeout. A partition that has delivered no records for d, and is confirmed to be fully consumed,
// stops holding back the watermark. With the default of zero, a partition is never idle, so an empty partition keeps
// its task's windows open.
func (s Strategy) Idle(d time.Duration) Strategy { return Strategy(eventtime.Strategy(s).Idle(d)) }

// AdvanceWhenIdle advances the watermark with the wall clock while all inputs of a task are idle, so that the last
// windows close. It requires [Strategy.Idle], and makes results depend on when records arrive.
func (s Strategy) AdvanceWhenIdle() Strategy {
	return Strategy(eventtime.Strategy(s).AdvanceWhenIdle())
}

// MaxAhead rejects records with a timestamp more than d ahead of the wall clock. They are handled by the source's error
// policy and do not move the watermark. Without MaxAhead, no record is rejected, but one that is more than a minute ahead
// does not move the watermark. So a source whose times are meant to run ahead of the clock must declare it.
func (s Strategy) MaxAhead(d time.Duration) Strategy {
	return Strategy(eventtime.Strategy(s).MaxAhead(d))
}

// Validate returns all problems with the strategy as one joined error, or nil.
func (s Strategy) Validate() error { return eventtime.Strategy(s).Validate() }

// String describes the strategy, as in "bounded 10s idle 1m0s advance-when-idle max-ahead 1h0m0s".
func (s Strategy) String() string { return eventtime.Strategy(s).String() }
