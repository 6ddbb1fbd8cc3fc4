package stream

import (
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// unread is the serde of what nobody looks at.
type unread[T any] struct{ serde.Serde[T] }

// Decode implements serde.Serde.
func (unread[T]) Decode([]byte) (nothing T, err error) { return nothing, nil }

// reading returns what the records of a source are decoded with. What nobody looks
// at is left alone, if it cannot be bad: where records are counted, decoding them
// would cost more than the count. Keys are then found by their bytes, if raw says
// that these are what state has.
func reading[K, V any](n *graph.Node, key serde.Serde[K], value serde.Serde[V], raw bool) (serde.Serde[K], serde.Serde[V]) {
	ours := n.Kind == graph.RepartitionSource
	if n.KeyUnread && raw && (ours || serde.Total(key)) {
		key = unread[K]{key}
	}
	if n.ValueUnread && (ours || serde.Total(value)) {
		value = unread[V]{value}
	}
	return key, value
}
