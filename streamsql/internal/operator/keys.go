package operator

import (
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// Keys is the processor that finds the current row for each key of a view.
//
// When a row moves to another task upstream, its replacement can arrive before its retraction. Treating them as an upsert and a
// tombstone would lose the row, so they are counted. A key that keeps several rows is not unique, which a gauge shows.
type Keys struct {
	rows      *multiset
	duplicate *state.Value[bool]
}

// NewKeys declares the processor.
func NewKeys(op *stream.Operator) *Keys {
	op.ComputedOutput()
	k := &Keys{newMultiset(op, "rows"), op.Value[bool]("duplicate")}
	op.Gauge(k.duplicate)
	return k
}

// Process applies a change, and emits the key's row as New, which is nil if there is none.
func (k *Keys) Process(ctx *context, r record) error {
	_, wasDuplicate := k.current()
	if r.Value.Old != nil {
		if err := k.rows.add(r.Value.Old, -1, 0); err != nil {
			return err
		}
	}
	if r.Value.New != nil {
		if err := k.rows.add(r.Value.New, 1, 0); err != nil {
			return err
		}
	}
	row, isDuplicate := k.current()
	if isDuplicate && !wasDuplicate {
		k.duplicate.Set(true)
	} else if wasDuplicate && !isDuplicate {
		k.duplicate.Clear()
	}
	ctx.Emit(Change{New: row})
	return nil
}

// current returns one row of the key, and whether there are more.
func (k *Keys) current() (row value.Row, more bool) {
	for e := range k.rows.all() {
		if row != nil || e.Count > 1 {
			return e.Row, true
		}
		row = e.Row
	}
	return row, false
}
