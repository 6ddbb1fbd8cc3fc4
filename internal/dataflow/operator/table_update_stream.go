package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// An UpdatesSpec configures the update stream of a table that has no store.
type UpdatesSpec[K, V any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Value  serde.Serde[V] // used to suppress unchanged rows; nil emits every update
	Next   flow.Push[K, V]
}

// updates buffers the changes of a table that has no store, and emits the latest value of each row at commit.
type updates[K, V any] struct {
	base   base[K, V, V]
	values valueComparer[V]
	buffer *updateBuffer
	dirty  []updated[K, V]
}

type updated[K, V any] struct {
	key    string
	k      K
	old    Entry[V]
	latest Entry[V]
	time   int64 // of the latest change, ms

	emitted bool // latest was emitted before the flush
	// Without transactions, a failed attempt may have emitted a value in between, so a row that has changed back is emitted too.
	changedBetween bool
}

// Updates creates a task's operator that converts table changes to an update stream.
func Updates[K, V any](t *flow.Env, s UpdatesSpec[K, V]) flow.Push[K, Change[V]] {
	op := &updates[K, V]{
		values: valueComparer[V]{serde: s.Value},
		base:   base[K, V, V]{Spec: Spec[K, V, V]{Node: s.Node, Policy: s.Policy, Key: s.Key, Updates: s.Next}},
	}
	op.buffer = &updateBuffer{newCommitBuffer(s.Node, &op.dirty), op.flush, op.emitUpdate}
	t.Register(op.buffer)
	return op.push
}

func (op *updates[K, V]) push(c *flow.Context, k K, ch Change[V]) {
	key, ok := op.base.requireKey(c, k)
	if !ok {
		return
	}
	ch.New.Headers = op.base.intern(ch.New.Headers)
	if i, ok := op.buffer.find(key); ok {
		u := &op.dirty[i]
		if u.emitted {
			u.old, u.emitted = ch.Old, false
		} else if c.Env.AtLeastOnce && !u.changedBetween {
			same, _ := op.values.unchanged(&u.old, &u.latest) // a value that cannot be encoded counts as a change
			u.changedBetween = !same
		}
		u.latest, u.time = ch.New, c.Time
		return
	}
	op.dirty = append(op.dirty, updated[K, V]{key: op.buffer.insert(key), k: k, old: ch.Old, latest: ch.New, time: c.Time})
}

func (op *updates[K, V]) flush(c *flow.Context, watermark int64) error {
	for i := range op.dirty {
		if err := op.emit(c, &op.dirty[i], watermark); err != nil {
			return err
		}
	}
	op.buffer.reset()
	return nil
}

func (op *updates[K, V]) emitUpdate(c *flow.Context, key string, expiresAt, watermark int64) error {
	i, ok := op.buffer.index[key]
	// A row is deleted some time after it has expired. If the other side of a join has changed in between, that pair was never true.
	if !ok || op.dirty[i].time >= expiresAt {
		return nil
	}
	return op.emit(c, &op.dirty[i], watermark)
}

// emit forwards the latest value of a row, unless that is already downstream.
func (op *updates[K, V]) emit(c *flow.Context, u *updated[K, V], watermark int64) error {
	if u.emitted {
		return nil
	}
	same, err := op.values.unchanged(&u.old, &u.latest)
	if err != nil {
		return fmt.Errorf("operator %s: cannot encode the value of key %q: %w", c.Env.Names[op.base.Spec.Node], u.key, err)
	}
	if same && !u.changedBetween {
		return nil
	}
	u.emitted, u.changedBetween = true, false
	r := &store.Row[V]{Value: u.latest.Value, Headers: u.latest.Headers}
	ms := u.latest.notBefore(u.time)
	return op.base.emit(c, op.base.Updates, u.key, r, ms, min(watermark, ms), window.Span{}, !u.latest.Present)
}

// updateBuffer is the flow.Stateful of an updates operator. It is a separate type, so that the methods of commitBuffer are not compiled
// for each record type.
type updateBuffer struct {
	commitBuffer
	flush      func(c *flow.Context, watermark int64) error
	emitUpdate func(c *flow.Context, key string, expiresAt, watermark int64) error
}

// Flush implements flow.Stateful.
func (b *updateBuffer) Flush(c *flow.Context, _, watermark int64) error { return b.flush(c, watermark) }

// EmitUpdate implements flow.UpdateBuffer.
func (b *updateBuffer) EmitUpdate(c *flow.Context, key string, expiresAt, watermark int64) error {
	return b.emitUpdate(c, key, expiresAt, watermark)
}
