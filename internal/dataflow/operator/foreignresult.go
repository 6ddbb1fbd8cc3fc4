package operator

import (
	"encoding/binary"
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// An Answered is what is kept of a left row: the number of what was said of it
// last, and what it makes.
type Answered[O any] struct {
	Number int64
	Has    bool // there is a result
	Value  O
}

// AnsweredSerde encodes what is kept: varint number | has | [value].
type AnsweredSerde[O any] struct{ Value serde.Serde[O] }

// Append implements serde.Serde.
func (s AnsweredSerde[O]) Append(dst []byte, a Answered[O]) ([]byte, error) {
	dst = binary.AppendVarint(dst, a.Number)
	if !a.Has {
		return append(dst, 0), nil
	}
	return s.Value.Append(append(dst, 1), a.Value)
}

// Decode implements serde.Serde.
func (s AnsweredSerde[O]) Decode(src []byte) (a Answered[O], err error) {
	r := flow.Reader{Rest: src}
	a.Number = r.Varint()
	has := r.Byte()
	a.Has = has == 1
	switch {
	case r.Short || has > 1:
		err = errForeign
	case a.Has:
		a.Value, err = s.Value.Decode(r.Rest)
	}
	return a, err
}

// Describe says what the serde writes.
func (s AnsweredSerde[O]) Describe() string { return "answer of " + serde.Describe(s.Value) }

// resultOf is the part of what is kept that is a row of the table: nil if there is
// none.
func resultOf(answered []byte) []byte {
	_, n := binary.Varint(answered)
	if n <= 0 || n >= len(answered) || answered[n] == 0 {
		return nil
	}
	return answered[n:]
}

// ResultIn is the encoded row of the table in what is kept, nil if there is none.
func ResultIn(answered []byte) []byte {
	if result := resultOf(answered); result != nil {
		return result[1:]
	}
	return nil
}

// A ForeignResult is the table that a join by a foreign key makes: it keeps the
// answers by left key.
type ForeignResult[K, O any] struct {
	kept[K, Answered[O], O]
	seen *numbers // by left task: the highest number that it has told of
}

// NewForeignResult makes the operator for one task. Value of the spec is the serde
// of results; seen is the node of the second store.
func NewForeignResult[K, O any](t *flow.Task, s Spec[K, O, O], seen int, d state.Descriptor) (*ForeignResult[K, O], error) {
	op := &ForeignResult[K, O]{}
	err := op.open(t, s, AnsweredSerde[O]{s.Value}, ofAnswered[O], resultOf)
	if err != nil {
		return nil, err
	}
	t.Register(op)
	if op.seen, err = openNumbers(t, seen, d); err == nil {
		t.Register(op.seen)
	}
	return op, err
}

// ofAnswered is the row of the table.
func ofAnswered[O any](e Entry[Answered[O]]) Entry[O] {
	if !e.Present || !e.Value.Has {
		return Entry[O]{}
	}
	return Entry[O]{e.Value.Value, e.Time, e.Headers, true}
}

// PushLeft takes what the left task says of a row.
func (op *ForeignResult[K, O]) PushLeft(c *flow.Context, k K, m Report[O]) {
	err := op.seen.set(fromKey(m.From), func(n int64) int64 { return max(n, m.Number) })
	if err != nil {
		c.Fail(err)
		return
	}
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	r, err := op.store.Get(key)
	ms := c.Time
	c.Time = updateTime(r, ms)
	switch {
	case err != nil:
		c.Fail(err)
	case r != nil && m.Number < r.Value.Number: // an answer was quicker
	case m.Kind == reportGone:
		op.remove(c, k, key)
	case m.Kind == reportMoved && r != nil: // the row stays until the answer comes
		r.Value.Number = m.Number
		op.touch(c, r)
	default:
		op.put(c, k, m.answered())
	}
	c.Time = ms
}

// updateTime is the timestamp of an update at ms to the result r, which may be nil. It never precedes the previous update,
// although the left row may now refer to an older right row.
func updateTime[O any](r *state.Row[Answered[O]], ms int64) int64 {
	if r == nil {
		return ms
	}
	return max(r.Time, ms)
}

// PushAnswer takes what a row makes with the one that it refers to.
func (op *ForeignResult[K, O]) PushAnswer(c *flow.Context, k K, m Report[O]) {
	key, ok := op.keyed(c, k)
	if !ok {
		return
	}
	r, err := op.store.Get(key)
	last := int64(math.MinInt64)
	switch {
	case err != nil:
	case r != nil:
		last = r.Value.Number
	default: // the row has gone, unless the left task's message is still to come
		if last, err = op.seen.get(fromKey(m.From)); last < math.MaxInt64 {
			last++
		}
	}
	if err != nil {
		c.Fail(err)
	} else if m.Number >= last {
		ms := c.Time
		c.Time = updateTime(r, ms)
		op.put(c, k, m.answered())
		c.Time = ms
	}
}

func (m Report[O]) answered() Answered[O] {
	return Answered[O]{Number: m.Number, Has: m.Kind == reportResult, Value: m.Value}
}

// fromKey is the key of a left task's number.
func fromKey(task int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(task)) }

// Flush implements flow.Stateful. A row without a result is none.
func (op *ForeignResult[K, O]) Flush(c *flow.Context, commit, watermark int64) error {
	return op.store.Flush(commit, func(r *state.Row[Answered[O]]) error {
		r.Headers = op.own(r.Headers)
		if op.Updates == nil {
			return nil
		}
		return op.emit(c, op.Updates, r.Key(), r, r.Time, min(watermark, r.Time), window.Span{}, r.Deleted || !r.Value.Has)
	})
}
