package windowdef

import (
	"errors"
	"fmt"
	"time"
)

// Growing implements window.Growing.
type Growing struct {
	period     Fixed
	step       int64 // ms
	fractional fractionalFlags
}

// Cumulative implements window.Cumulative.
func Cumulative(step time.Duration, period Fixed) Growing {
	return Growing{period: period, step: step.Milliseconds(), fractional: fractionalFlags(0).with(fractionalAdvance, step)}
}

// Steps returns non-overlapping windows that each cover one increment of the cumulative windows. For a day-to-date
// total that grows every hour, these are the individual hours. Each closes together with the cumulative window that has
// the same end.
func (g Growing) Steps() Fixed {
	steps := g.period
	if g.period.calendar {
		steps.step = g.step
		return steps
	}
	steps = Tumbling(duration(g.step)).Offset(duration(g.period.offset))
	steps.grace = g.period.grace
	return steps
}

// Start returns the common start time of all cumulative windows that contain the timestamp ts, such as midnight for
// day-to-date windows. Both times are in Unix milliseconds.
func (g Growing) Start(ts int64) int64 { return g.period.Last(ts) }

// Grace implements window.Growing.Grace.
func (g Growing) Grace(d time.Duration) Growing {
	g.period = g.period.Grace(d)
	return g
}

// GraceMs returns how many milliseconds a window stays open after its end to accept out-of-order records, as set by
// [Growing.Grace].
func (g Growing) GraceMs() int64 { return g.period.grace }

// Validate returns all problems with the window definition as one joined error, or nil. An invalid definition must not
// be used.
func (g Growing) Validate() error {
	errs := []error{g.period.Validate()}
	if g.step <= 0 {
		errs = append(errs, fmt.Errorf("window: step %v must be at least one millisecond", duration(g.step)))
	}
	if g.fractional&fractionalAdvance != 0 {
		errs = append(errs, errors.New("window: step is not a whole number of milliseconds"))
	}
	switch {
	case g.period.calendar || errs[0] != nil || g.step <= 0:
	case g.period.size != g.period.advance:
		errs = append(errs, fmt.Errorf("window: cumulative windows need a tumbling or calendar period, but the windows of %v overlap", g.period))
	case g.period.size%g.step != 0:
		errs = append(errs, fmt.Errorf("window: size %v is not a multiple of step %v", duration(g.period.size), duration(g.step)))
	}
	return errors.Join(errs...)
}

// String returns a description such as "cumulative 1h0m0s in tumbling 24h0m0s grace 30s". Equal descriptions mean equal
// windows. The format is stable because it is stored with the state.
func (g Growing) String() string {
	return fmt.Sprintf("cumulative %v in %v", duration(g.step), g.period)
}
