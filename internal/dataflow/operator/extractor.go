package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Extractor is a user function that computes an ID or a version. One of its fields is set.
type Extractor[K, V, U any] struct {
	Value  func(V) U                            // tombstones are dropped
	Record func(*flow.Context, K, V) (U, error) // also called for tombstones
}

// extract returns a record's encoded key and the result of f. It returns false after dropping or rejecting the record.
func extract[K, V, A, U any](
	c *flow.Context, b *base[K, V, A], f *Extractor[K, V, U], k K, v *V, retry deepcopy.Func[V],
) (key []byte, u U, ok bool) {
	if f.Record == nil {
		if key, ok = b.requireKeyAndValue(c, k); ok {
			u, ok = callOwned(c, b.Policy, b.Spec.Node, f.Value, v, retry)
		}
		return key, u, ok
	}
	if key, ok = b.requireKey(c, k); !ok {
		return nil, u, false
	}
	original := *v
	c.Operator = b.Spec.Node
	ok = c.Try(b.Policy, b.Spec.Node, func() (err error) {
		if !c.Deleted {
			*v = retry.Of(original) // as in callOwned
		}
		u, err = f.Record(c, k, *v)
		return err
	})
	return key, u, ok
}
