package operator

import (
	"encoding/binary"
	"math"

	"github.com/weirstream/weir/internal/data/varint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A ForeignRow is the stored state of one left key: its latest sequence number and join result.
type ForeignRow[O any] struct {
	Number int64
	Has    bool // there is a result
	Value  O
}

// ForeignRowSerde encodes a ForeignRow as varint number | has | [value].
type ForeignRowSerde[O any] struct{ Value serde.Serde[O] }

// Append implements serde.Serde.
func (s ForeignRowSerde[O]) Append(dst []byte, a ForeignRow[O]) ([]byte, error) {
	dst = binary.AppendVarint(dst, a.Number)
	if !a.Has {
		return append(dst, 0), nil
	}
	return s.Value.Append(append(dst, 1), a.Value)
}

// Decode implements serde.Serde.
func (s ForeignRowSerde[O]) Decode(src []byte) (a ForeignRow[O], err error) {
	r := varint.Reader{Rest: src}
	a.Number = r.Varint()
	has := r.Byte()
	a.Has = has == 1
	switch {
	case r.Err != nil || has > 1:
		err = errForeignTruncated
	case a.Has:
		a.Value, err = s.Value.Decode(r.Rest)
	}
	return a, err
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (s ForeignRowSerde[O]) Describe() string { return "answer of " + serde.Describe(s.Value) }

// resultOf returns an encoded ForeignRow without its sequence number, or nil if it has no result.
func resultOf(row []byte) []byte {
	_, n := binary.Varint(row)
	if n <= 0 || n >= len(row) || row[n] == 0 {
		return nil
	}
	return row[n:]
}

// ResultIn returns the encoded join result within an encoded ForeignRow, or nil if there is none.
func ResultIn(row []byte) []byte {
	if result := resultOf(row); result != nil {
		return result[1:]
	}
	return nil
}

// A ForeignResult is the result table of a foreign-key join, keyed by left key.
type ForeignResult[K, O any] struct {
	projectedTable[K, ForeignRow[O], O]
	seen *sequenceStore // highest sequence number received from each left task
}

// NewForeignResult creates the operator for one task. s.Value encodes join results; seen and d identify the store of
// sequence numbers.
func NewForeignResult[K, O any](t *flow.Env, s Spec[K, O, O], seen int, d store.Descriptor) (*ForeignResult[K, O], error) {
	op := &ForeignResult[K, O]{}
	err := op.open(t, s, ForeignRowSerde[O]{s.Value}, resultEntry[O], resultOf)
	if err != nil {
		return nil, err
	}
	t.Register(op)
	if op.seen, err = openSequenceStore(t, seen, d); err == nil {
		t.Register(op.seen)
	}
	return op, err
}

// resultEntry converts a stored row to a row of the result table.
func resultEntry[O any](e Entry[ForeignRow[O]]) Entry[O] {
	if !e.Present || !e.Value.Has {
		return Entry[O]{}
	}
	return Entry[O]{e.Value.Value, e.Time, e.Headers, true}
}

// PushLeft processes a report from ForeignLeft.
func (op *ForeignResult[K, O]) PushLeft(c *flow.Context, k K, m Report[O]) {
	err := op.seen.set(fromKey(m.From), func(n int64) int64 { return max(n, m.Number) })
	if err != nil {
		c.Fail(err)
		return
	}
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	r, err := op.store.Get(key)
	ms := c.Time
	c.Time = updateTime(r, ms)
	switch {
	case err != nil:
		c.Fail(err)
	case r != nil && m.Number < r.Value.Number: // a newer response arrived first
	case m.Kind == reportGone:
		op.remove(c, k, key)
	case m.Kind == reportMoved && r != nil: // keep the old result until the response arrives
		r.Value.Number = m.Number
		op.touch(c, r)
	default:
		op.put(c, k, m.toRow())
	}
	c.Time = ms
}

// updateTime is the timestamp of an update at ms to the result r, which may be nil. It never precedes the previous update,
// although the left row may now refer to an older right row.
func updateTime[O any](r *store.Row[ForeignRow[O]], ms int64) int64 {
	if r == nil {
		return ms
	}
	return max(r.Time, ms)
}

// PushResponse stores a join result from ForeignRight, unless it is stale.
func (op *ForeignResult[K, O]) PushResponse(c *flow.Context, k K, m Report[O]) {
	key, ok := op.requireKey(c, k)
	if !ok {
		return
	}
	r, err := op.store.Get(key)
	last := int64(math.MinInt64)
	switch {
	case err != nil:
	case r != nil:
		last = r.Value.Number
	default: // the row was deleted, or the left task's report has not arrived yet
		if last, err = op.seen.get(fromKey(m.From)); last < math.MaxInt64 {
			last++
		}
	}
	if err != nil {
		c.Fail(err)
	} else if m.Number >= last {
		ms := c.Time
		c.Time = updateTime(r, ms)
		op.put(c, k, m.toRow())
		c.Time = ms
	}
}

func (m Report[O]) toRow() ForeignRow[O] {
	return ForeignRow[O]{Number: m.Number, Has: m.Kind == reportResult, Value: m.Value}
}

// fromKey returns the store key for a left task's sequence number.
func fromKey(task int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(task)) }

// Flush implements flow.Stateful. A row without a result is emitted as a tombstone.
func (op *ForeignResult[K, O]) Flush(c *flow.Context, commit, watermark int64) error {
	return op.store.Flush(commit, func(r *store.Row[ForeignRow[O]]) error {
		r.Headers = op.intern(r.Headers)
		if op.Updates == nil {
			return nil
		}
		return op.emit(c, op.Updates, r.Key(), r, r.Time, min(watermark, r.Time), window.Span{}, r.Deleted || !r.Value.Has)
	})
}
