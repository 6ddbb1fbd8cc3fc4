package store

import (
	"encoding/binary"
	"fmt"
	"iter"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A List implements state.List.
type List[T any] struct {
	variable
	serde serde.Serde[T]
	copy  *deepcopy.Func[T] // a pointer keeps the struct comparable
}

// NewList creates a state variable that holds one list per record key. name identifies its stored data and must be
// unique within the processor. s serializes the elements, and ttl is 0 if they never expire.
func NewList[T any](name string, s serde.Serde[T], ttl time.Duration) *List[T] {
	return &List[T]{newVariable(name, "list", serde.Describe(s), ttl), s, new(deepcopy.ForStored[T](s))}
}

// Append adds t to the end of the list of the record key being processed.
func (l *List[T]) Append(t T) {
	next := uint64(0)
	if r := l.get(""); r != nil {
		next = r.Value.(*valueCell[uint64]).value
	}
	l.put("", &valueCell[uint64]{next + 1, counterSerde{}, l.ttl})
	l.put(elementKey(next), &valueCell[T]{l.copy.Of(t), l.serde, l.ttl})
}

// All yields the elements in insertion order, from a snapshot taken when iteration starts.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		l.each(l, fullRange, false, func(suffix string, c cell) bool { return suffix == "" || yield(l.copy.Of(c.(*valueCell[T]).value)) })
	}
}

// Clear removes all elements from the list of the record key being processed.
func (l *List[T]) Clear() { l.clear() }

func (l *List[T]) decode(suffix string, raw []byte) (cell, error) {
	if suffix == "" {
		return decodeValueCell[uint64](raw, counterSerde{}, l.ttl)
	}
	return decodeValueCell(raw, l.serde, l.ttl)
}

// elementKey returns the row key suffix of element n. The empty suffix is reserved for the append counter.
func elementKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// counterSerde encodes the number of elements appended to a list.
type counterSerde struct{}

func (counterSerde) Append(dst []byte, n uint64) ([]byte, error) {
	return binary.AppendUvarint(dst, n), nil
}

func (counterSerde) Decode(src []byte) (uint64, error) {
	n, size := binary.Uvarint(src)
	if size <= 0 || size != len(src) {
		return 0, fmt.Errorf("cannot decode the stored length of a state list from bytes %q", src)
	}
	return n, nil
}
