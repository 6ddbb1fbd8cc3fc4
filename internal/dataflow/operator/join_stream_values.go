package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// joinValues provides the buffered values of one join input to user functions, which own their arguments.
//
// The store always has a record's encoding, so its first match takes the original value without a copy. A record that
// matches repeatedly keeps a decoded value, because copying is cheaper than decoding.
type joinValues[V any] struct {
	serde serde.Serde[V]
	copy  deepcopy.Func[V] // nil if values are immutable
	cheap bool             // decoding costs no more than copying
}

func newJoinValues[V any](s serde.Serde[V]) joinValues[V] {
	return joinValues[V]{serde: s, copy: deepcopy.ForStored[V](s), cheap: serde.Total(s)}
}

// toKeep returns v as the store keeps it, or nil if keeping it is not worthwhile.
func (j *joinValues[V]) toKeep(v V) any {
	if j.cheap {
		return nil
	}
	return new(v)
}

// read returns the value of the store's current row, whose encoding is given. If owned is set, the caller may change it.
func (j *joinValues[V]) read(rows *store.Join, r *store.JoinRow, encoded []byte, owned bool) (v V, err error) {
	mustCopy := owned && j.copy != nil
	if kept, ok := r.Decoded.(*V); ok {
		if mustCopy && !r.Used {
			rows.Keep(nil)
			return *kept, nil
		}
		if v = *kept; !r.Used {
			rows.Keep(kept)
		}
	} else {
		if v, err = j.serde.Decode(encoded); err != nil || j.cheap {
			return v, err
		}
		if !r.Used {
			rows.Keep(nil)
			return v, nil
		}
		if !rows.Keep(new(v)) {
			return v, nil
		}
	}
	if mustCopy {
		v = j.copy.Of(v)
	}
	return v, nil
}
