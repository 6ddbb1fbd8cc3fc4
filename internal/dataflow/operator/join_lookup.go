package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A LookupSpec configures a stream-table join.
type LookupSpec[K, V, V2, R any] struct {
	Spec[K, V, R] // only Node, Policy and Key are used
	Table         View[K, V2]
	Pair          func(V, V2) R
	Unmatched     func(V) R // result if no row matches; nil drops the record
	Next          flow.Push[K, R]
}

// Lookup returns an operator that joins each record with the table's current row for its key. Records with a null key
// or value are dropped and counted.
func Lookup[K, V, V2, R any](s LookupSpec[K, V, V2, R]) flow.Push[K, V] {
	retry := retryCopier[V](s.Policy)
	s.Pair, s.Unmatched = onCopies(s.Pair, retry, deepcopy.For[V2]()), onCopy(s.Unmatched, retry)
	op := &base[K, V, R]{Spec: s.Spec}
	return func(c *flow.Context, k K, v V) {
		if c.Deleted {
			c.Drop(s.Node, flow.NullValue)
			return
		}
		key, ok := op.requireKey(c, k)
		if !ok {
			return
		}
		row := s.Table(c, k, key)
		if c.Err == nil {
			c.Env.NoteLookup(s.Node, key, row.Present)
			emitLookupResult(c, s.Policy, s.Node, k, v, row, s.Pair, s.Unmatched, s.Next)
		}
	}
}

// emitLookupResult joins a record with a row, which may be absent, and forwards the result.
func emitLookupResult[K, V, V2, R any](
	c *flow.Context, p *flow.Policy, node int32, k K, v V, row Entry[V2], pair func(V, V2) R, unmatched func(V) R, next flow.Push[K, R],
) {
	if !row.Present {
		if c.Miss(node); unmatched == nil {
			c.Return(node, flow.Unmatched, flow.RowMissing) // the row may have been deleted, or have expired, since the failure
			return
		}
	}
	r, ok := call(c, p, node, func(v V) R {
		if row.Present {
			return pair(v, row.Value)
		}
		return unmatched(v)
	}, v)
	if ok {
		next(c, k, r)
	}
}
