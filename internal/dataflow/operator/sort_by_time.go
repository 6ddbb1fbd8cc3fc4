package operator

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// An Optional is the value of a record that may be a tombstone.
type Optional[V any] struct {
	Value   V
	Present bool
}

// OptionalSerde encodes an Optional:
//
//	present | [value]
type OptionalSerde[V any] struct{ Value serde.Serde[V] }

// Append implements serde.Serde.
func (s OptionalSerde[V]) Append(dst []byte, o Optional[V]) ([]byte, error) {
	if !o.Present {
		return append(dst, 0), nil
	}
	return s.Value.Append(append(dst, 1), o.Value)
}

var errMalformedOptional = errors.New("the row is not a buffered record of SortByTime")

// Decode implements serde.Serde.
func (s OptionalSerde[V]) Decode(src []byte) (o Optional[V], err error) {
	if len(src) == 0 || src[0] > 1 {
		return o, errMalformedOptional
	}
	if o.Present = src[0] == 1; o.Present {
		o.Value, err = s.Value.Decode(src[1:])
	}
	return o, err
}

// DescribeOptional returns the name of the encoding of OptionalSerde, given that of its values. It is stored for compatibility checks.
func DescribeOptional(value string) string { return "optional " + value }

// timeSorter emits the records of each key in event-time order.
type timeSorter[K, V any] struct {
	timeBuffer[K, V, Optional[V]]
	sorted flow.Push[K, Optional[V]]
}

// SortByTime creates a task's operator that emits each record to next when the watermark has passed its timestamp plus grace ms. The
// value stays in the store's cache, so next must not change it. Late records go to s.Late.
func SortByTime[K, V any](t *flow.Env, s Spec[K, V, Optional[V]], grace int64, next flow.Push[K, V]) (flow.Push[K, V], error) {
	op := &timeSorter[K, V]{sorted: func(c *flow.Context, k K, o Optional[V]) { next(c, k, o.Value) }}
	if err := op.open(t, s, grace); err != nil {
		return nil, err
	}
	t.Register(op)
	return op.push, nil
}

func (op *timeSorter[K, V]) push(c *flow.Context, k K, v V) {
	if key, ok := op.requireKey(c, k); ok && op.hold(c, key, Optional[V]{v, !c.Deleted}) && op.Late != nil {
		op.Late(c, k, v)
	}
}

// Fire implements flow.Stateful.
func (op *timeSorter[K, V]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	return op.release(watermark, limit, func(key string, r *store.Row[Optional[V]]) error {
		return op.emitRow(c, op.sorted, key, r, !r.Value.Present)
	})
}

// Each implements flow.Stateful. It yields the zero value for a tombstone.
func (op *timeSorter[K, V]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.timeBuffer.Each(func(key any, w window.Span, value any) bool { return f(key, w, value.(Optional[V]).Value) })
}
