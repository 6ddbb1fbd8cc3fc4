package operator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
)

// CogroupSerde returns a serde for stored contributions: the stream index followed by the value. streams holds the
// ContributionSerde of each input, in order.
func CogroupSerde[A any](streams []serde.Serde[Contribution[A]]) serde.Serde[Contribution[A]] {
	return cogroupSerde[A]{streams}
}

type cogroupSerde[A any] struct {
	streams []serde.Serde[Contribution[A]]
}

// Append implements serde.Serde.
func (s cogroupSerde[A]) Append(dst []byte, v Contribution[A]) ([]byte, error) {
	n := v.inputIndex()
	out, err := s.streams[n].Append(binary.AppendUvarint(dst, uint64(n)), v)
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s cogroupSerde[A]) Decode(src []byte) (Contribution[A], error) {
	n, size := binary.Uvarint(src)
	if size <= 0 || n >= uint64(len(s.streams)) {
		return nil, fmt.Errorf("cannot decode cogroup state: the stored value belongs to none of the %d cogrouped streams; "+
			"if this release has removed a stream from the cogroup, add it again; otherwise the state is corrupt, so "+
			remedy.RestoreEarlier, len(s.streams))
	}
	return s.streams[n].Decode(src[size:])
}

// Describe names the encodings of the values.
func (s cogroupSerde[A]) Describe() string {
	var of []string
	for _, stream := range s.streams {
		of = append(of, serde.Describe(stream))
	}
	return fmt.Sprintf("of(%s)", strings.Join(of, ","))
}

// ContributionSerde returns a serde that encodes the contributions of one stream as plain values.
func ContributionSerde[V, A any](input int, add func(A, V) A, value serde.Serde[V]) serde.Serde[Contribution[A]] {
	return contributionSerde[V, A]{input, add, value, deepcopy.For[V]()}
}

type contributionSerde[V, A any] struct {
	input     int
	add       func(A, V) A
	value     serde.Serde[V]
	copyValue deepcopy.Func[V]
}

var errWrongInput = errors.New("internal error: a cogrouped value does not have the type of its input stream; " +
	"report this as a bug in Weir")

// Append implements serde.Serde.
func (s contributionSerde[V, A]) Append(dst []byte, v Contribution[A]) ([]byte, error) {
	of, ok := v.(*contribution[V, A])
	if !ok {
		return dst, errWrongInput
	}
	return s.value.Append(dst, of.value)
}

// Decode implements serde.Serde.
func (s contributionSerde[V, A]) Decode(src []byte) (Contribution[A], error) {
	v, err := s.value.Decode(src)
	if err != nil {
		return nil, err
	}
	return &contribution[V, A]{s.input, s.add, v, s.copyValue}, nil
}

// Describe names the encoding of the values.
func (s contributionSerde[V, A]) Describe() string { return serde.Describe(s.value) }
