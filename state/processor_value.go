package state

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A Value is one value of type T for the key being processed.
//
// It is read and written without errors: when it cannot be read, the task stops
// after the present call, and nothing that the call did is committed. Get and Set
// copy the value, so a change takes effect only through Set. It may be used in
// Process and in timers only, by their goroutine.
type Value[T any] struct {
	piece
	serde serde.Serde[T]
	copy  *deepcopy.Func[T] // a pointer keeps the struct comparable
}

// NewValue declares a Value called name. Processors use Operator.Value, which
// also finds the serde.
func NewValue[T any](name string, s serde.Serde[T], opts ...Option) *Value[T] {
	return &Value[T]{newPiece(name, "value", serde.Describe(s), opts), s, new(deepcopy.ForStored[T](s))}
}

// Get returns the value, and whether there is one.
func (v *Value[T]) Get() (t T, ok bool) {
	if r := v.get(""); r != nil {
		return v.copy.Of(valueOf[T](r)), true
	}
	return t, false
}

// Set stores t.
func (v *Value[T]) Set(t T) { Adopt(v, v.copy.Of(t)) }

// Borrow returns a pointer to the stored value, or nil if there is none. It is for the engine's own operators: a change
// through the pointer must be followed by Adopt, and is not rolled back if the call fails.
func Borrow[T any](v *Value[T]) *T {
	if r := v.get(""); r != nil {
		return &r.Value.(*content[T]).value
	}
	return nil
}

// Adopt stores t without copying it. It is for the engine's own operators.
func Adopt[T any](v *Value[T], t T) { v.put("", &content[T]{t, v.serde, v.ttl}) }

// Clear removes the value.
func (v *Value[T]) Clear() { v.remove("") }

func (v *Value[T]) decode(_ string, raw []byte) (cell, error) {
	return decodeContent(raw, v.serde, v.ttl)
}

// A content is the cell of a value, or of an entry of a list or map.
type content[T any] struct {
	value T
	serde serde.Serde[T]
	ttl   int64 // ms
}

func (c *content[T]) encode(dst []byte) ([]byte, error) { return c.serde.Append(dst, c.value) }

func (c *content[T]) deadline(written int64) (Deadline, bool) {
	return Deadline{Expiry, later(written, c.ttl)}, c.ttl > 0
}

func (c *content[T]) shown() any { return deepcopy.For[any]().Of(c.value) }

func decodeContent[T any](raw []byte, s serde.Serde[T], ttl int64) (cell, error) {
	v, err := decodeQuietly(s, raw)
	return &content[T]{v, s, ttl}, err
}

// decodeQuietly decodes what a row holds. It is called within user functions, whose
// panics are judged by a policy for records, and a row is none.
func decodeQuietly[T any](s serde.Serde[T], raw []byte) (t T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("its serde panics: %v", p)
		}
	}()
	return s.Decode(raw)
}

func valueOf[T any](r *Row[cell]) T { return r.Value.(*content[T]).value }
