package operator

import (
	"bytes"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// An UpdatesSpec is what the updates of a table without a store are made of.
type UpdatesSpec[K, V any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Value  serde.Serde[V] // to tell whether a row has changed; nil: whatever is set has
	Next   flow.Push[K, V]
}

// updates emits at every commit what changed in a table that has no store of its
// own, the latest of each row. What waits is of this interval only: if it is not
// committed, it comes again.
type updates[K, V any] struct {
	noStore
	base  base[K, V, V]
	value serde.Serde[V]
	rows  map[string]int // places in dirty
	dirty []updated[K, V]
	buf   [2][]byte // scratch
}

type updated[K, V any] struct {
	key  string
	k    K
	old  Entry[V]
	now  Entry[V]
	time int64 // of the latest change, ms
}

// Updates makes the operator for one task.
func Updates[K, V any](t *flow.Task, s UpdatesSpec[K, V]) flow.Push[K, Change[V]] {
	op := &updates[K, V]{
		noStore: noStore{node: int(s.Node)}, value: s.Value, rows: map[string]int{},
		base: base[K, V, V]{Spec: Spec[K, V, V]{Node: s.Node, Policy: s.Policy, Key: s.Key, Updates: s.Next}},
	}
	t.Register(op)
	return op.push
}

func (op *updates[K, V]) push(c *flow.Context, k K, ch Change[V]) {
	key, ok := op.base.keyed(c, k)
	if !ok {
		return
	}
	ch.New.Headers = op.base.own(ch.New.Headers)
	if i, ok := op.rows[string(key)]; ok {
		op.dirty[i].now, op.dirty[i].time = ch.New, c.Time
		return
	}
	op.rows[string(key)] = len(op.dirty)
	op.dirty = append(op.dirty, updated[K, V]{string(key), k, ch.Old, ch.New, c.Time})
}

// Flush implements flow.Stateful.
func (op *updates[K, V]) Flush(c *flow.Context, _, watermark int64) error {
	for i := range op.dirty {
		u := &op.dirty[i]
		if same, err := op.same(u); err != nil || same {
			if err != nil {
				return fmt.Errorf("operator %s: cannot encode the value of key %q: %w", c.Task.Names[op.node], u.key, err)
			}
			continue
		}
		r := &state.Row[V]{Value: u.now.Value, Headers: u.now.Headers}
		ms := u.now.notBefore(u.time)
		if err := op.base.emit(c, op.base.Updates, u.key, r, ms, min(watermark, ms), window.Span{}, !u.now.Present); err != nil {
			return err
		}
	}
	clear(op.rows)
	clear(op.dirty)
	op.dirty = op.dirty[:0]
	return nil
}

// same reports whether a row is what it was at the last commit.
func (op *updates[K, V]) same(u *updated[K, V]) (bool, error) {
	if u.old.Present != u.now.Present || !u.now.Present || op.value == nil {
		return !u.old.Present && !u.now.Present, nil
	}
	for i, e := range []*Entry[V]{&u.old, &u.now} {
		var err error
		if op.buf[i], err = op.value.Append(op.buf[i][:0], e.Value); err != nil {
			return false, err
		}
	}
	return bytes.Equal(op.buf[0], op.buf[1]), nil
}

// Dirty is the number of rows that changed since the last barrier.
func (op *updates[K, V]) Dirty() int { return len(op.dirty) }
