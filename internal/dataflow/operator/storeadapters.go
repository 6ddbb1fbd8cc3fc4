package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// closing delegates flow.Stateful methods to a store whose rows close by event time. Operators embed it instead of the
// store; see flow.Cache.
type closing struct{ closingStore }

type closingStore interface {
	flow.Cache
	Deadline() int64
	Progress() store.Progress
	NeededFrom(watermark int64) int64
}

// NextResult implements flow.Stateful.
func (c closing) NextResult() int64 { return c.Deadline() }

// NeededFrom implements flow.Stateful.
func (c closing) NeededFrom(watermark int64) (int64, bool) {
	return c.closingStore.NeededFrom(watermark), true
}

// resumeAt returns the watermark at which an interrupted Fire resumes, or MinInt64 if none was interrupted. closesAt
// maps a window start or session end to its close time.
func (c closing) resumeAt(closesAt func(int64) int64) int64 {
	if at, ok := c.Progress().Time(); ok {
		return closesAt(at)
	}
	return math.MinInt64
}

// neverCloses provides flow.Stateful defaults for stores without windows. They delete rows individually and need no
// resume position.
type neverCloses struct{}

// Progress implements flow.Stateful.
func (neverCloses) Progress() store.Progress { return store.Progress{Closed: math.MinInt64} }

// Resume implements flow.Stateful.
func (neverCloses) Resume() int64 { return math.MinInt64 }

// NeededFrom implements flow.Stateful.
func (neverCloses) NeededFrom(int64) (int64, bool) { return 0, false }

// neverFires provides flow.Stateful defaults for operators without deadlines.
type neverFires struct{ neverCloses }

// Deadline implements flow.Stateful.
func (neverFires) Deadline() int64 { return math.MaxInt64 }

// NextResult implements flow.Stateful.
func (neverFires) NextResult() int64 { return math.MaxInt64 }

// Fire implements flow.Stateful.
func (neverFires) Fire(*flow.Context, int64, int) (bool, error) { return false, nil }
