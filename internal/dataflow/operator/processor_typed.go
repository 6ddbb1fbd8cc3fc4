package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// ProcessorFuncs holds the parts of a processor that depend on its record types.
type ProcessorFuncs[K, V, V2 any] struct {
	Key     serde.Serde[K]
	Process func(c *flow.Context, k K, v V) error
	OnTimer func(timer *store.Timer, k K, at int64) error
	Output  *Output[V2]
	Next    flow.Push[K, V2]
}

// An Output holds the values that a call has staged for the main output. Forwarding a value clears it.
type Output[V any] struct{ values []V }

// Send stages a value or a tombstone for the main output.
func Send[V any](c *Call, out *Output[V], v V, deleted bool) {
	out.values = append(out.values[:c.values], v)
	c.send(deleted)
}

// A typedProcessor lets the untyped operator use the current key and the staged values. The store of a shared map has none.
type typedProcessor struct {
	appendKey func(dst []byte) ([]byte, error)
	setKey    func(encoded []byte) error // nil selects the zero key
	decodeKey func(encoded []byte) (any, error)
	onTimer   func(timer *store.Timer, at int64) error
	forward   func(c *flow.Context, value int)
	discard   func() // drops the staged values
}

// OpenProcessor creates a task's operator for a user-defined processor.
func OpenProcessor[K, V, V2 any](t *flow.Env, p Processor, f ProcessorFuncs[K, V, V2]) (flow.Push[K, V], error) {
	var key K // of the current call; calls do not nest, because a task's operators form no cycle
	op, err := openProcessor(t, p, typedProcessor{
		appendKey: func(dst []byte) ([]byte, error) { return f.Key.Append(dst, key) },
		setKey: func(encoded []byte) (err error) {
			if key = *new(K); encoded != nil {
				key, err = f.Key.Decode(encoded)
			}
			return err
		},
		decodeKey: func(encoded []byte) (any, error) { return f.Key.Decode(encoded) },
		onTimer:   func(timer *store.Timer, at int64) error { return f.OnTimer(timer, key, at) },
		forward: func(c *flow.Context, value int) {
			var v V2
			v, f.Output.values[value] = f.Output.values[value], v
			f.Next(c, key, v)
		},
		discard: func() { clear(f.Output.values) },
	})
	if err != nil {
		return nil, err
	}
	return func(c *flow.Context, k K, v V) {
		key = k
		op.push(c, func() error { return f.Process(c, k, v) })
	}, nil
}
