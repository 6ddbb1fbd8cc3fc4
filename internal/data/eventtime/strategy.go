package eventtime

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Strategy is the definition of watermark.Strategy, which documents its methods.
type Strategy struct {
	bound, idle, ahead time.Duration
	advance            bool
}

// Bounded implements watermark.Bounded.
func Bounded(d time.Duration) Strategy {
	return Strategy{bound: d}
}

// Idle implements watermark.Strategy.Idle.
func (s Strategy) Idle(d time.Duration) Strategy {
	s.idle = d
	return s
}

// AdvanceWhenIdle implements watermark.Strategy.AdvanceWhenIdle.
func (s Strategy) AdvanceWhenIdle() Strategy {
	s.advance = true
	return s
}

// MaxAhead implements watermark.Strategy.MaxAhead.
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

// Validate implements watermark.Strategy.Validate.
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

// String implements watermark.Strategy.String.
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
