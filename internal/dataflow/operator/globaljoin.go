package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A GlobalJoinSpec is what a join of a stream with a global table is made of.
type GlobalJoinSpec[K, V, K2, V2, R any] struct {
	Node   int32
	Policy *flow.Policy
	Table  *Global[K2, V2]
	Refers func(V) (K2, bool) // the key to look up; false if a record refers to no row
	Pair   func(V, V2) R
	Alone  func(V) R // of a record that finds no row; nil: it goes nowhere
	Next   flow.Push[K, R]
}

// GlobalJoin makes the operator that looks a key computed from each value up in a global table, as the table is then.
// Tombstones are dropped and counted; records without a key of their own are not, since nobody asks for it.
func GlobalJoin[K, V, K2, V2, R any](s GlobalJoinSpec[K, V, K2, V2, R]) flow.Push[K, V] {
	retry := retryCopier[V](s.Policy)
	s.Pair, s.Alone = onCopies(s.Pair, retry, deepcopy.For[V2]()), onCopy(s.Alone, retry)
	var key []byte // scratch
	refers := func(v V) (r reference[K2]) {
		r.key, r.refers = s.Refers(v)
		return r
	}
	return func(c *flow.Context, k K, v V) {
		if c.Deleted {
			c.Drop(s.Node, flow.NullValue)
			return
		}
		to, ok := callOwned(c, s.Policy, s.Node, refers, &v, retry)
		if !ok {
			return
		}
		var row Entry[V2]
		if to.refers {
			var err error
			if key, err = s.Table.spec.Key.Append(key[:0], to.key); err != nil {
				c.Reject(s.Policy, s.Node, flow.Failed, fmt.Errorf("cannot encode the key to look up: %w", err), 1)
				return
			}
			if row = s.Table.find(c, key); c.Err != nil {
				return
			}
		}
		matched(c, s.Policy, s.Node, k, v, row, s.Pair, s.Alone, s.Next)
	}
}
