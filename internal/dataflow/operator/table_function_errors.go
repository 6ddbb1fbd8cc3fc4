package operator

import (
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// evaluateOld calls a table function for the old row of a change, unless it failed when that row was new.
func evaluateOld[V, U any](c *flow.Context, p *flow.Policy, node int32, f func(V) U, v V) (u U, ok bool) {
	if c.TakeMark(node) {
		return u, false
	}
	return reevaluate(c, p, node, f, v)
}

// evaluateNew calls a table function for the new row of a change, and marks the row if it fails.
func evaluateNew[V, U any](c *flow.Context, p *flow.Policy, node int32, f func(V) U, v V) (u U, ok bool) {
	c.TakeMark(node) // still there if the old row did not reach this operator
	if p.Action == flow.Stop {
		return call(c, p, node, f, v)
	}
	c.BeginRow()
	u, ok = call(c, p, node, f, v)
	c.EndRow(node, ok)
	return u, ok
}

// mustForward reports whether a derived table forwards a change. A redrive continues even without a row, because an
// outer join downstream may have failed on its absence.
func mustForward(c *flow.Context, hadRow, hasRow bool) bool {
	return hadRow || hasRow || c.Route() != nil
}

// RowHeaders implements flow.MarkStore.
func (e *expiring[A]) RowHeaders(c *flow.Context, key []byte) ([]kgo.RecordHeader, bool) {
	r, err := e.store.Get(key)
	if err != nil {
		c.Fail(err)
	}
	if r == nil {
		return nil, false
	}
	return r.Headers, true
}

// SetRowHeaders implements flow.MarkStore.
func (e *expiring[A]) SetRowHeaders(c *flow.Context, key []byte, headers []kgo.RecordHeader) {
	if r, err := e.store.Get(key); err != nil {
		c.Fail(err)
	} else if r != nil {
		r.Headers = headers
		e.touch(c, r)
	}
}

// replay handles a redriven record that the table already includes. It emits the current row as both sides of a change,
// which is an insertion for the operators that failed on the row and no change for the others.
func (op *aggregate[K, V, A]) replay[_ onDemand](c *flow.Context, k K, key []byte) {
	r, err := op.store.Get(key)
	if err != nil {
		c.Fail(err)
		return
	}
	var row Entry[A]
	if r != nil {
		row = entryOf(r)
	}
	if op.Changes != nil {
		emitChange(c, op.Changes, k, key, Change[A]{row, row})
	}
}

// admitsRepair reports whether a repair that is new to the table may write its key.
func (op *table[K, V]) admitsRepair(c *flow.Context, key []byte) bool {
	r, err := op.store.Get(key)
	switch {
	case err != nil:
		c.Fail(err)
		return false
	case r == nil:
		return c.MayReplaceRow(op.Spec.Node, math.MinInt64)
	}
	return c.MayReplaceRow(op.Spec.Node, r.Time)
}

// rewrites reports whether a redriven record that the table already includes may be written again, since it may have
// been edited. It must not replace a later record, and is counted as older if there is one.
func (op *table[K, V]) rewrites(c *flow.Context, key []byte) bool {
	r, err := op.store.Get(key)
	switch {
	case err != nil:
		c.Fail(err)
		return false
	case r == nil && c.Deleted:
		return false
	case c.Route().MayLackOriginal && c.Route().Site.Forced && (r == nil || r.Time <= c.Time):
		return true
	case r == nil && c.ReplacesItsOriginal(), r != nil && (c.MarkedByRecord(op.Node(), key) || !c.Route().Site.Marked && r.Time <= c.Time):
		return true
	}
	c.Drop(op.Spec.Node, flow.Older)
	return false
}
