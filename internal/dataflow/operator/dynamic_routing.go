package operator

import "github.com/weirstream/weir/internal/dataflow/flow"

// Route forwards each record to a dynamic destination: to selects it, and outputFor returns its operator.
func Route[K, V, T any](
	node int32, p *flow.Policy, to func(*flow.Context, K, V) T, outputFor func(T) (flow.Push[K, V], error),
) flow.Push[K, V] {
	retry := retryCopier[V](p)
	return func(c *flow.Context, k K, v V) {
		t, ok := callOwned(c, p, node, func(v V) T { return to(c, k, v) }, &v, retry)
		if !ok {
			return
		}
		next, err := outputFor(t)
		if err != nil {
			c.Reject(p, node, flow.Failed, err, 1)
			return
		}
		next(c, k, v)
	}
}
