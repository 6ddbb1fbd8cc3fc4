package operator

import (
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Versions is the processor that turns the changes of a table into the records of an as-of join's versioned table.
//
// That table drops records from before its history. But a snapshot lists rows in any order, and a row that was last changed years ago
// is still current. Such a row is therefore dated to the start of the history, unless its key has had a newer one.
type Versions struct {
	history time.Duration
	newest  *state.Value[int64] // the latest event time of the key, in ms
}

// NewVersions returns the constructor of a join's processor.
func NewVersions(history time.Duration) func(*stream.Operator) *Versions {
	return func(op *stream.Operator) *Versions { return &Versions{history, op.Value[int64]("newest")} }
}

// Process emits the new row, or a tombstone.
func (v *Versions) Process(ctx *context, r record) error {
	if newest, ok := v.newest.Get(); !ok || r.Value.New == nil || r.Time.UnixMilli() >= newest {
		v.newest.Set(r.Time.UnixMilli())
		if start := ctx.Closed().Add(-v.history); r.Time.Before(start) {
			ctx.SetTime(start)
		}
	}
	if r.Value.New == nil {
		v.newest.Clear()
		ctx.Delete()
	} else {
		ctx.Emit(Change{New: r.Value.New})
	}
	return nil
}
