package operator

import (
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Versions is the stateless processor that turns the changes of a table into the records of an as-of join's versioned table.
//
// That table drops records from before its history. But a snapshot lists rows in any order, and a row that was last changed years ago
// is still current. Such a row is therefore dated to the start of the history, unless it is older than the row that it replaces.
type Versions struct {
	timeSlot int
	history  time.Duration
}

// NewVersions returns the constructor of a join's processor.
func NewVersions(node *plan.Join, history time.Duration) func(*stream.Operator) *Versions {
	return func(*stream.Operator) *Versions { return &Versions{node.TimeSlot(plan.Right), history} }
}

// Process emits the new row, or a tombstone.
func (v *Versions) Process(ctx *context, r record) error {
	c := r.Value
	isNewest := c.Old == nil || c.New == nil || value.Compare(c.New[v.timeSlot], c.Old[v.timeSlot]) >= 0
	if start := ctx.Closed().Add(-v.history); isNewest && r.Time.Before(start) {
		ctx.SetTime(start)
	}
	if c.New == nil {
		ctx.Delete()
	} else {
		ctx.Emit(Change{New: c.New})
	}
	return nil
}
