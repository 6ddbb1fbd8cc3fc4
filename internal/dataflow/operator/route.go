package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// Route hands each record on by the way that leads to where to says.
func Route[K, V, T any](
	node int32, p *flow.Policy, to func(*flow.Context, K, V) T, way func(T) (flow.Push[K, V], error),
) flow.Push[K, V] {
	retry := retryCopier[V](p)
	return func(c *flow.Context, k K, v V) {
		t, ok := callOwned(c, p, node, func(v V) T { return to(c, k, v) }, &v, retry)
		if !ok {
			return
		}
		next, err := way(t)
		if err != nil {
			c.Reject(p, node, flow.Failed, err, 1)
			return
		}
		next(c, k, v)
	}
}
