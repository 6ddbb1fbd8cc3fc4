package operator

import (
	"cmp"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// InPieces implements callhooks.Call.
func (c *Call) InPieces(rest func(forward func() error) error) { c.rest = rest }

// runInPieces runs the rest of a call, forwards all its output, and reports whether it succeeded.
//
// The outputs have the order and the identities that they would have in one piece, and no commit separates them. The rest does not run in
// Context.Try, which would attribute the panics and the time of downstream operators to this one.
func (op *processor) runInPieces(c *flow.Context) bool {
	call, rest := op.user.Call, op.user.Call.rest
	defer func() { call.rest, call.forwarded = nil, 0 }()
	var fanOut flow.FanOut
	forward := func() error {
		if err := cmp.Or(op.Broken(), op.usageError()); err != nil {
			return err
		}
		count := len(call.sent)
		op.deliver(c)
		call.forwarded += count
		c.Operator = op.user.Node
		fanOut.Add(c, op.user.Node, count)
		return c.Err
	}
	err := rest(forward)
	if err == nil {
		err = forward()
	}
	if err != nil && c.Err == nil {
		c.Reject(&flow.Policy{Action: flow.Stop}, op.user.Node, flow.Failed, cmp.Or(op.Broken(), err), 1)
	}
	return err == nil
}
