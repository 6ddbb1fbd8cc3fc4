package stream

import (
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// skipDecode wraps the serde of keys or values that no operator reads. Decode returns the zero value.
type skipDecode[T any] struct{ serde.Serde[T] }

// Decode implements serde.Serde.
func (skipDecode[T]) Decode([]byte) (zero T, err error) { return zero, nil }

// sourceSerdes returns the serdes that a source decodes with. Decoding is skipped if no operator reads the result and
// decoding cannot fail, because it would dominate the cost of a plain count. Keys are skipped only if raw is true,
// meaning that their bytes can be used directly as state store keys.
func sourceSerdes[K, V any](n *graph.Node, key serde.Serde[K], value serde.Serde[V], raw bool) (serde.Serde[K], serde.Serde[V]) {
	internal := n.Kind == graph.RepartitionSource
	if n.KeyUnread && raw && (internal || serde.Total(key)) {
		key = skipDecode[K]{key}
	}
	if n.ValueUnread && (internal || serde.Total(value)) {
		value = skipDecode[V]{value}
	}
	return key, value
}
