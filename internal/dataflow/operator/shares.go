package operator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// Shares encodes the shares of several streams, where these are kept: the number of the
// stream, and the value that its record had. The serdes are those of the streams, in
// their order: see SharesOf.
func Shares[A any](streams []serde.Serde[Share[A]]) serde.Serde[Share[A]] {
	return sharesSerde[A]{streams}
}

type sharesSerde[A any] struct{ streams []serde.Serde[Share[A]] }

// Append implements serde.Serde.
func (s sharesSerde[A]) Append(dst []byte, v Share[A]) ([]byte, error) {
	n := v.from()
	out, err := s.streams[n].Append(binary.AppendUvarint(dst, uint64(n)), v)
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s sharesSerde[A]) Decode(src []byte) (Share[A], error) {
	n, size := binary.Uvarint(src)
	if size <= 0 || n >= uint64(len(s.streams)) {
		return nil, fmt.Errorf("a value that was kept is of none of the %d streams that were grouped together", len(s.streams))
	}
	return s.streams[n].Decode(src[size:])
}

// Describe names the encodings of the values.
func (s sharesSerde[A]) Describe() string {
	var of []string
	for _, stream := range s.streams {
		of = append(of, serde.Describe(stream))
	}
	return fmt.Sprintf("of(%s)", strings.Join(of, ","))
}

// SharesOf encodes the shares of one stream as its values.
func SharesOf[V, A any](input int, add func(A, V) A, value serde.Serde[V]) serde.Serde[Share[A]] {
	return shareSerde[V, A]{input, add, value, deepcopy.For[V]()}
}

type shareSerde[V, A any] struct {
	input     int
	add       func(A, V) A
	value     serde.Serde[V]
	copyValue deepcopy.Func[V]
}

var errNoShare = errors.New("a value is of another stream than it says")

// Append implements serde.Serde.
func (s shareSerde[V, A]) Append(dst []byte, v Share[A]) ([]byte, error) {
	of, ok := v.(*share[V, A])
	if !ok {
		return dst, errNoShare
	}
	return s.value.Append(dst, of.value)
}

// Decode implements serde.Serde.
func (s shareSerde[V, A]) Decode(src []byte) (Share[A], error) {
	v, err := s.value.Decode(src)
	if err != nil {
		return nil, err
	}
	return &share[V, A]{s.input, s.add, v, s.copyValue}, nil
}

// Describe names the encoding of the values.
func (s shareSerde[V, A]) Describe() string { return serde.Describe(s.value) }
