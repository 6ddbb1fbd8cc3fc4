package operator

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/lenprefix"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
)

// List returns a serde that encodes a slice as a sequence of length-prefixed values.
func List[V any](of serde.Serde[V]) serde.Serde[[]V] { return listSerde[V]{of} }

type listSerde[V any] struct{ of serde.Serde[V] }

// Append implements serde.Serde.
func (s listSerde[V]) Append(dst []byte, list []V) ([]byte, error) {
	out := dst
	for _, v := range list {
		var err error
		if out, err = appendSized(out, s.of, v); err != nil {
			return dst, err
		}
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s listSerde[V]) Decode(src []byte) (list []V, err error) {
	for len(src) > 0 {
		value, rest, ok := lenprefix.Cut(src)
		if !ok {
			return nil, errors.New("cannot decode a stored list of values: the data is truncated, so the state is corrupt; " +
				remedy.RestoreEarlier)
		}
		v, err := s.of.Decode(value)
		if err != nil {
			return nil, err
		}
		list, src = append(list, v), rest
	}
	return list, nil
}

// Describe names the encoding of the values.
func (s listSerde[V]) Describe() string { return fmt.Sprintf("list(%s)", serde.Describe(s.of)) }
