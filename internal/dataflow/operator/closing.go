package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// closing is what operators do alike whose store closes rows: as far as a task
// asks, it is the store that answers. Operators embed this and not their store;
// see flow.Cache.
type closing struct{ closingStore }

type closingStore interface {
	flow.Cache
	Deadline() int64
	Progress() state.Progress
	NeededFrom(watermark int64) int64
}

// NeededFrom implements flow.Stateful.
func (c closing) NeededFrom(watermark int64) (int64, bool) {
	return c.closingStore.NeededFrom(watermark), true
}

// resumeAt is the watermark that an interrupted closing of windows or sessions
// goes on at; MinInt64 if none was. closesAt is that of a window's start, or of a
// session's end.
func (c closing) resumeAt(closesAt func(int64) int64) int64 {
	if at, ok := c.Progress().Time(); ok {
		return closesAt(at)
	}
	return math.MinInt64
}

// neverCloses is what operators do alike whose rows are closed by nothing: where
// rows go one by one, the rows themselves say which have gone.
type neverCloses struct{}

// Progress implements flow.Stateful.
func (neverCloses) Progress() state.Progress { return state.Progress{Closed: math.MinInt64} }

// Resume implements flow.Stateful.
func (neverCloses) Resume() int64 { return math.MinInt64 }

// NeededFrom implements flow.Stateful.
func (neverCloses) NeededFrom(int64) (int64, bool) { return 0, false }

// neverFires is what operators do alike for which nothing is ever due.
type neverFires struct{ neverCloses }

// Deadline implements flow.Stateful.
func (neverFires) Deadline() int64 { return math.MaxInt64 }

// Fire implements flow.Stateful.
func (neverFires) Fire(*flow.Context, int64, int) (bool, error) { return false, nil }
