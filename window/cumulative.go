package window

import (
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
)

// Growing defines cumulative windows, like Flink's CUMULATE. Each period, such as a day, has one window per step, such
// as an hour. All start at the beginning of the period, and each ends one step later than the previous one. Create one
// with [Cumulative]; the zero value is invalid.
//
// A Growing is immutable and safe for concurrent use.
type Growing windowdef.Growing

// Cumulative returns windows that grow by step within each period, which must come from [Tumbling] or [Calendar]. For
// example, Cumulative(time.Hour, Calendar(Day, zone)) gives a day-to-date total every hour. A tumbling period must be a
// multiple of step; in a calendar period, the last step may be shorter. The offset and grace period are taken from
// period.
func Cumulative(step time.Duration, period Fixed) Growing {
	return Growing(windowdef.Cumulative(step, windowdef.Fixed(period)))
}

// Grace sets the grace period: each window accepts out-of-order records until the watermark is d past its end. d must
// be whole milliseconds.
func (g Growing) Grace(d time.Duration) Growing { return Growing(windowdef.Growing(g).Grace(d)) }

// Validate returns all problems with the definition as one joined error, or nil. Topology.Build reports the same problems.
func (g Growing) Validate() error { return windowdef.Growing(g).Validate() }

// String returns a description such as "cumulative 1h0m0s in tumbling 24h0m0s grace 30s".
func (g Growing) String() string { return windowdef.Growing(g).String() }
