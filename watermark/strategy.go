package watermark

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Strategy defines how a source derives watermarks from record timestamps. The zero value equals Bounded(0). All
// durations must be whole milliseconds. A Strategy is immutable, comparable with == and safe for concurrent use.
type Strategy struct {
	bound, idle, ahead time.Duration
	advance            bool
}

// Bounded returns a strategy that tolerates records up to d out of order within a partition: the partition's watermark
// is its highest event time minus d. Older records may be late.
func Bounded(d time.Duration) Strategy {
	return Strategy{bound: d}
}

// Idle sets the idle timeout. A partition that has delivered no records for d, and is confirmed to be fully consumed,
// stops holding back the watermark. With the default of zero, a partition is never idle, so an empty partition keeps
// its task's windows open.
func (s Strategy) Idle(d time.Duration) Strategy {
	s.idle = d
	return s
}

// AdvanceWhenIdle advances the watermark with the wall clock while all inputs of a task are idle, so that the last
// windows close. It requires [Strategy.Idle], and makes results depend on when records arrive.
func (s Strategy) AdvanceWhenIdle() Strategy {
	s.advance = true
	return s
}

// MaxAhead rejects records with a timestamp more than d ahead of the wall clock. They are handled by the source's error
// policy and do not move the watermark. The default of zero means no limit.
func (s Strategy) MaxAhead(d time.Duration) Strategy {
	s.ahead = d
	return s
}

// BoundMs returns how many milliseconds a partition's watermark trails its highest event time, as set by [Bounded].
func (s Strategy) BoundMs() int64 { return s.bound.Milliseconds() }

// IdleMs returns how many milliseconds a partition must go without records before it can be marked idle. Zero means
// that idle detection is disabled.
func (s Strategy) IdleMs() int64 { return s.idle.Milliseconds() }

// Advances reports whether the watermark follows the wall clock while all inputs are idle; see
// [Strategy.AdvanceWhenIdle].
func (s Strategy) Advances() bool { return s.advance }

// MaxAheadMs returns the [Strategy.MaxAhead] limit in milliseconds, or 0 for no limit.
func (s Strategy) MaxAheadMs() int64 { return s.ahead.Milliseconds() }

// Validate returns all problems with the strategy as one joined error, or nil.
func (s Strategy) Validate() error {
	var errs []error
	for _, part := range []struct {
		name string
		d    time.Duration
	}{{"bound", s.bound}, {"idle timeout", s.idle}, {"MaxAhead", s.ahead}} {
		if part.d < 0 {
			errs = append(errs, fmt.Errorf("watermark: %s %v is negative", part.name, part.d))
		}
		if part.d%time.Millisecond != 0 {
			errs = append(errs, fmt.Errorf("watermark: %s %v is not a whole number of milliseconds", part.name, part.d))
		}
	}
	if s.advance && s.idle == 0 {
		errs = append(errs, errors.New("watermark: AdvanceWhenIdle has no effect without an idle timeout; set one with Strategy.Idle"))
	}
	return errors.Join(errs...)
}

// String describes the strategy, as in "bounded 10s idle 1m0s advance-when-idle max-ahead 1h0m0s".
func (s Strategy) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "bounded %v", s.bound)
	if s.idle != 0 {
		fmt.Fprintf(&b, " idle %v", s.idle)
	}
	if s.advance {
		b.WriteString(" advance-when-idle")
	}
	if s.ahead != 0 {
		fmt.Fprintf(&b, " max-ahead %v", s.ahead)
	}
	return b.String()
}
