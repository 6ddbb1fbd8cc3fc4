package state

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A List is an append-only list for the key being processed. Each element is a
// row of its own, and lives for its own time if it has one. As Value, it has no
// errors, and may be used in Process and in timers only.
type List[T any] struct {
	piece
	serde serde.Serde[T]
	copy  *deepcopy.Func[T] // a pointer keeps the struct comparable
}

// NewList declares a List called name. Processors use Operator.List, which also
// finds the serde.
func NewList[T any](name string, s serde.Serde[T], opts ...Option) *List[T] {
	return &List[T]{newPiece(name, "list", serde.Describe(s), opts), s, new(deepcopy.ForStored[T](s))}
}

// Append adds t at the end.
func (l *List[T]) Append(t T) {
	next := uint64(0)
	if r := l.get(""); r != nil {
		next = r.Value.(*content[uint64]).value
	}
	l.put("", &content[uint64]{next + 1, counter{}, l.ttl})
	l.put(elementKey(next), &content[T]{l.copy.Of(t), l.serde, l.ttl})
}

// All yields the elements in order, as they are when it is called.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		l.each(l, whole, false, func(rest string, c cell) bool { return rest == "" || yield(l.copy.Of(c.(*content[T]).value)) })
	}
}

// Clear removes all elements.
func (l *List[T]) Clear() {
	l.each(l, whole, false, func(rest string, _ cell) bool {
		l.remove(rest)
		return true
	})
}

func (l *List[T]) decode(rest string, raw []byte) (cell, error) {
	if rest == "" {
		return decodeContent[uint64](raw, counter{}, l.ttl)
	}
	return decodeContent(raw, l.serde, l.ttl)
}

// elementKey orders the elements of a list. The row of how many there were has
// an empty one.
func elementKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// counter encodes how many elements a list has had.
type counter struct{}

func (counter) Append(dst []byte, n uint64) ([]byte, error) { return binary.AppendUvarint(dst, n), nil }

func (counter) Decode(src []byte) (uint64, error) {
	n, size := binary.Uvarint(src)
	if size <= 0 || size != len(src) {
		return 0, fmt.Errorf("%q is no length of a list", src)
	}
	return n, nil
}
