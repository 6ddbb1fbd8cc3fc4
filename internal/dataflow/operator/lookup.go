package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A LookupSpec is what a join of a stream with a table is made of.
type LookupSpec[K, V, V2, R any] struct {
	Spec[K, V, R] // Node, Policy, Key
	Table         View[K, V2]
	Pair          func(V, V2) R
	Alone         func(V) R // of a record that finds no row; nil: it goes nowhere
	Next          flow.Push[K, R]
}

// Lookup makes the operator that looks the key of each record up in a table, as
// the table is then. Records without a key or a value are dropped and counted.
func Lookup[K, V, V2, R any](s LookupSpec[K, V, V2, R]) flow.Push[K, V] {
	retry := retryCopier[V](s.Policy)
	s.Pair, s.Alone = onCopies(s.Pair, retry, deepcopy.For[V2]()), onCopy(s.Alone, retry)
	op := &base[K, V, R]{Spec: s.Spec}
	return func(c *flow.Context, k K, v V) {
		if c.Deleted {
			c.Drop(s.Node, flow.NullValue)
			return
		}
		key, ok := op.keyed(c, k)
		if !ok {
			return
		}
		row := s.Table(c, k, key)
		if c.Err == nil {
			matched(c, s.Policy, s.Node, k, v, row, s.Pair, s.Alone, s.Next)
		}
	}
}

// matched hands on what becomes of a record and the row that was found for it.
func matched[K, V, V2, R any](
	c *flow.Context, p *flow.Policy, node int32, k K, v V, row Entry[V2], pair func(V, V2) R, alone func(V) R, next flow.Push[K, R],
) {
	if !row.Present && alone == nil {
		return
	}
	r, ok := call(c, p, node, func(v V) R {
		if row.Present {
			return pair(v, row.Value)
		}
		return alone(v)
	}, v)
	if ok {
		next(c, k, r)
	}
}
