package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Gate keeps redriven records off the edge between two nodes, unless it is on their route.
//
//go:noinline
func Gate[K, V any](from, to int, next flow.Push[K, V]) flow.Push[K, V] {
	return func(c *flow.Context, k K, v V) {
		switch route := c.Route(); {
		case route == nil:
			next(c, k, v)
		case !route.Admits(c, from, to):
		case route.Fork != to:
			next(c, k, v)
		default:
			route.Matched, route.Blocked = false, false
			if next(c, k, v); route.Blocked && !route.Matched && c.Err == nil {
				c.Reject(route.Policy, int32(to), flow.Failed, flow.ErrPartMissing, 1)
			}
		}
	}
}

// Via records through which input a record enters a Merge, so that a redrive can take the same one.
//
//go:noinline
func Via[K, V any](input int, next flow.Push[K, V]) flow.Push[K, V] {
	return func(c *flow.Context, k K, v V) {
		via := c.Via
		c.Via = flow.PartOf(via, input)
		next(c, k, v)
		c.Via = via
	}
}

// Resumable makes an input of a node a flow.ResumePoint. Unless the node only reads values, it may change one before it fails.
//
//go:noinline
func Resumable[K, V any](t *flow.Env, node, port int, readsOnly bool, next flow.Push[K, V]) flow.Push[K, V] {
	point := new(flow.ResumePoint)
	var copyValue deepcopy.Func[V]
	if !readsOnly {
		copyValue = ArgumentCopier[V]()
	}
	push := func(c *flow.Context, k K, v V) {
		unchanged := v
		if !c.Deleted {
			unchanged = copyValue.Of(v)
		}
		outer := point.Enter(c)
		next(c, k, v)
		if point.Leave(c, outer) {
			point.Save(c, k, unchanged)
		}
	}
	t.AddResumePoint(node, port, point, push)
	return push
}
