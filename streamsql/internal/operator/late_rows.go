package operator

import "github.com/weirstream/weir/stream"

// LateRows is the stateless processor that keeps the rows of a table that are older than their watermark.
type LateRows struct{}

// NewLateRows returns the processor.
func NewLateRows(*stream.Operator) LateRows { return LateRows{} }

// Process emits a late row.
func (LateRows) Process(ctx *context, r record) error {
	if !r.Deleted && r.Time.Before(ctx.Closed()) {
		ctx.Emit(r.Value)
	}
	return nil
}
