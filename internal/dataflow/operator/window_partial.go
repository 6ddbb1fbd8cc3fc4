package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// A store that was added to a running job, or filled from some time on, lacks the earlier records. A window that may include one is
// partial, and has no result. The task closes partial windows with fixed bounds before the first record.

// dropFromClosedWindow counts that the current record has missed a window.
func dropFromClosedWindow(c *flow.Context, node int32) {
	if c.InPartialWindow(node) {
		c.Drop(node, flow.Partial)
	} else {
		c.Drop(node, flow.Late)
	}
}

// missAllWindows reports whether a record that no window has accepted goes to the stream of late records. Otherwise, it is kept.
func missAllWindows(c *flow.Context, node int32, hasLateStream bool) bool {
	if hasLateStream && !c.InPartialWindow(node) {
		return true
	}
	c.Return(node, flow.Late, flow.TooLate)
	return false
}

// withoutPartialSessions withholds the results of sessions that may continue one from before the store's input. Their records cannot be
// dropped instead, because the rest would then look like a whole session.
func withoutPartialSessions[K, V any](t *flow.Env, node int32, next flow.Push[K, V]) flow.Push[K, V] {
	start, ok := t.Starts[int(node)]
	if !ok || next == nil {
		return next
	}
	return func(c *flow.Context, k K, v V) {
		if c.Window.StartMs() < start.PartialUntil {
			c.Drop(node, flow.Partial)
		} else {
			next(c, k, v)
		}
	}
}
