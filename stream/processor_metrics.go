package stream

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// Gauge exports the number of keys for which v holds a value as the metric weir_processor_keys. The number is derived from
// the state, so it stays correct across restarts and rebalances; a task counts the rows of v when it starts. v must be
// declared by the same processor, without a TTL.
func (op *Operator) Gauge[T any](v *state.Value[T]) {
	if !slices.Contains(op.variables, state.Declared(v)) {
		op.errs = append(op.errs, errors.New("the argument of Gauge must be a state variable that this processor has declared"))
		return
	}
	if name, piece := state.Name(v); piece.TTL > 0 {
		op.fail(name, errors.New("a state variable with a TTL cannot be a gauge; clear it with a timer instead"))
		return
	}
	state.Count(v)
}

// DropReason is the reason label under which [Context.Drop] counts a record.
type DropReason uint8

// Reasons for [Context.Drop].
const (
	DropDuplicate   = DropReason(flow.Duplicate)   // the record repeats an earlier one
	DropLate        = DropReason(flow.Late)        // the record is behind the watermark
	DropUndecodable = DropReason(flow.Undecodable) // the record is malformed
	DropUnmatched   = DropReason(flow.Unmatched)   // the record refers to something that is not in the processor's state
)

// Drop counts the current record in the metric weir_records_dropped_total. If cause is not nil and the error policy is
// [DeadLetter], the record also becomes a dead letter. Unlike returning an error, Drop does not stop the app under [Fail],
// and keeps the state changes and output of the call.
func (c *Context[V]) Drop(reason DropReason, cause error) { c.call.drop(reason, cause) }

func (c *processorCall) drop(reason DropReason, cause error) {
	if reason != DropDuplicate && reason != DropLate && reason != DropUndecodable && reason != DropUnmatched {
		c.Fail(fmt.Errorf("invalid drop reason %d: use DropDuplicate, DropLate, DropUndecodable or DropUnmatched", reason))
		return
	}
	c.SendSideOutput(dropper(int32(c.node.ID), c.node.Policy, flow.Reason(reason), cause))
}

func dropper(node int32, p *flow.Policy, reason flow.Reason, cause error) func(*flow.Context) {
	return func(c *flow.Context) {
		if cause == nil || p.Action != flow.DeadLetter {
			c.Drop(node, reason)
			return
		}
		c.Reject(p, node, reason, errors.New(cause.Error()), 1) // only the text, since a transient error would fail the task
	}
}
