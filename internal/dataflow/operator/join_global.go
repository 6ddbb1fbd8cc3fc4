package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A GlobalJoinSpec configures a join of a stream with a global table.
type GlobalJoinSpec[K, V, K2, V2, R any] struct {
	Node       int32
	Policy     *flow.Policy
	Table      *Global[K2, V2]
	ForeignKey func(V) (K2, bool) // returns the key to look up, or false if there is none
	Pair       func(V, V2) R
	Unmatched  func(V) R // result if no row matches; nil drops the record
	Next       flow.Push[K, R]
}

// GlobalJoin returns an operator that derives a key from each value and looks it up in the current contents of a global
// table. Tombstones are dropped and counted. Null record keys are allowed, since they are not used.
func GlobalJoin[K, V, K2, V2, R any](s GlobalJoinSpec[K, V, K2, V2, R]) flow.Push[K, V] {
	retry := retryCopier[V](s.Policy)
	s.Pair, s.Unmatched = onCopies(s.Pair, retry, deepcopy.For[V2]()), onCopy(s.Unmatched, retry)
	var key []byte // scratch
	refers := func(v V) (r reference[K2]) {
		r.key, r.refers = s.ForeignKey(v)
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
				c.Reject(s.Policy, s.Node, flow.Failed, fmt.Errorf("global table join: cannot encode the key to look up: %w; "+
					"make the key function return only keys that the table's key serde accepts", err), 1)
				return
			}
			if row, err = s.Table.find(key); err != nil {
				c.Fail(err)
				return
			}
		}
		emitLookupResult(c, s.Policy, s.Node, k, v, row, s.Pair, s.Unmatched, s.Next)
	}
}
