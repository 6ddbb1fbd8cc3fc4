package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// An unfolded is the state of one step for a non-mergeable aggregate. Its values are buffered until the earlier windows
// have closed, then folded into their total.
type unfolded[V, A any] struct {
	total    A
	hasTotal bool
	values   []V

	chunks  uint32 // the number of chunks with values that precede these
	isChunk bool
}

// CumulativeValues is like Cumulative for a non-mergeable aggregate. The aggregate must not use event times, which are
// not buffered.
func CumulativeValues[K, V, A any](t *flow.Env, s Spec[K, V, A], value serde.Serde[V], w windowdef.Growing) (flow.Push[K, V], error) {
	var none A
	s.Fold.Add = addingCopies(s.Fold.Add)
	folded := func(p unfolded[V, A]) unfolded[V, A] {
		if t.Watch != nil {
			defer t.Watch.Time(s.Node)()
		}
		for _, v := range p.values {
			p.total, p.hasTotal = s.Fold.Add(p.total, v, 0, p.hasTotal), true
		}
		p.values = nil
		return p
	}
	return openCumulative(t, s, w, stepFuncs[V, unfolded[V, A], A]{
		value:     unfoldedSerde[V, A]{listSerde[V]{value}, s.Value},
		load:      loadChunks[V, A],
		hasChunks: func(p unfolded[V, A]) bool { return p.chunks > 0 },
		add: func(p unfolded[V, A], v V, _ int64, _, first bool) unfolded[V, A] {
			if first {
				p = folded(p)
				p.total, p.hasTotal = s.Fold.Add(p.total, v, 0, p.hasTotal), true
				return p
			}
			s.Fold.Add(none, v, 0, false) // trial call, so that a failure is attributed to this record
			p.values = append(p.values, v)
			return p
		},
		carry: func(before A, p unfolded[V, A], _ bool) unfolded[V, A] {
			p.total, p.hasTotal = before, true
			return folded(p)
		},
		sum: func(p unfolded[V, A]) A { return folded(p).total },
	})
}

// unfoldedSerde encodes an unfolded step:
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
	if !p.hasTotal {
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
		return p, errors.New("corrupt cumulative window state: the flag byte must be 0 or 1; " +
			remedy.RestoreEarlier)
	}
	p.hasTotal, src = src[0] == 1, src[1:]
	if p.hasTotal {
		total, rest, ok := lenprefix.Cut(src)
		if !ok {
			return p, errors.New("truncated cumulative window state; " + remedy.RestoreEarlier)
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

// DescribeUnfolded returns the store descriptor's encoding name for cumulative windows that buffer values.
func DescribeUnfolded[V, A any](values serde.Serde[[]V], total serde.Serde[A]) string {
	return fmt.Sprintf("step(%s,%s)", serde.Describe(values), serde.Describe(total))
}
