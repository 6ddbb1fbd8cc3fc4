package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// An unfolded is a step of an aggregate that cannot be merged. Values that came
// before the windows did that end earlier have closed wait: they are folded into
// what those come to.
type unfolded[V, A any] struct {
	total  A
	some   bool // there is a total
	values []V

	chunks  uint32 // the number of chunks with values that precede these
	isChunk bool
}

// GrowingValues is Growing for an aggregate that cannot be merged, nor asks for the
// times of values: those that wait have none.
func GrowingValues[K, V, A any](t *flow.Task, s Spec[K, V, A], value serde.Serde[V], w window.Growing) (flow.Push[K, V], error) {
	var none A
	s.Fold.Add = addingCopies(s.Fold.Add)
	folded := func(p unfolded[V, A]) unfolded[V, A] {
		if t.Watch != nil {
			defer t.Watch.Time(s.Node)()
		}
		for _, v := range p.values {
			p.total, p.some = s.Fold.Add(p.total, v, 0, p.some), true
		}
		p.values = nil
		return p
	}
	return openGrowing(t, s, w, steps[V, unfolded[V, A], A]{
		value:     unfoldedSerde[V, A]{listSerde[V]{value}, s.Value},
		load:      loadChunks[V, A],
		hasChunks: func(p unfolded[V, A]) bool { return p.chunks > 0 },
		add: func(p unfolded[V, A], v V, _ int64, _, first bool) unfolded[V, A] {
			if first {
				p = folded(p)
				p.total, p.some = s.Fold.Add(p.total, v, 0, p.some), true
				return p
			}
			s.Fold.Add(none, v, 0, false) // a value that fails does so here, where it is the record's fault
			p.values = append(p.values, v)
			return p
		},
		carry: func(before A, p unfolded[V, A], _ bool) unfolded[V, A] {
			p.total, p.some = before, true
			return folded(p)
		},
		sum: func(p unfolded[V, A]) A { return folded(p).total },
	})
}

// unfoldedSerde encodes what is kept of a step where an aggregate cannot be merged:
//
//	0 | values, or 1 | uvarint(len(total)) | total | values
//
// stepWithChunks or stepChunk may precede that.
type unfoldedSerde[V, A any] struct {
	values listSerde[V]
	total  serde.Serde[A]
}

// Append implements serde.Serde.
func (s unfoldedSerde[V, A]) Append(dst []byte, p unfolded[V, A]) ([]byte, error) {
	if p.isChunk {
		dst = append(dst, stepChunk)
	} else if p.chunks > 0 {
		dst = binary.BigEndian.AppendUint32(append(dst, stepWithChunks), p.chunks)
	}
	if !p.some {
		return s.values.Append(append(dst, 0), p.values)
	}
	out, err := appendSized(append(dst, 1), s.total, p.total)
	if err != nil {
		return dst, err
	}
	return s.values.Append(out, p.values)
}

// Decode implements serde.Serde.
func (s unfoldedSerde[V, A]) Decode(src []byte) (p unfolded[V, A], err error) {
	if len(src) > 0 && src[0] == stepChunk {
		p.isChunk, src = true, src[1:]
	} else if len(src) > 4 && src[0] == stepWithChunks {
		p.chunks, src = binary.BigEndian.Uint32(src[1:]), src[5:]
	}
	if len(src) == 0 || src[0] > 1 {
		return p, errors.New("a step of cumulative windows does not begin with 0 or 1")
	}
	p.some, src = src[0] == 1, src[1:]
	if p.some {
		total, rest, ok := cutSized(src)
		if !ok {
			return p, errors.New("a step of cumulative windows is cut short")
		}
		if p.total, err = s.total.Decode(total); err != nil {
			return p, err
		}
		src = rest
	}
	p.values, err = s.values.Decode(src)
	return p, err
}

// Describe names the encodings of values and totals.
func (s unfoldedSerde[V, A]) Describe() string { return DescribeUnfolded(s.values, s.total) }

// DescribeUnfolded is how the descriptor of cumulative windows names the encodings of
// the values that wait, and of totals.
func DescribeUnfolded[V, A any](values serde.Serde[[]V], total serde.Serde[A]) string {
	return fmt.Sprintf("step(%s,%s)", serde.Describe(values), serde.Describe(total))
}
