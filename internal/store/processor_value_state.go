package store

import (
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/serde"
)

// A Value implements state.Value.
type Value[T any] struct {
	rows  variable // not embedded, because each job would compile the promoted methods again for each T
	serde serde.Serde[T]
	copy  *deepcopy.Func[T] // a pointer keeps the struct comparable
}

// NewValue creates a state variable that holds one value per record key. name identifies its stored data and must be
// unique within the processor. s serializes the value, and ttl is 0 if it never expires.
func NewValue[T any](name string, s serde.Serde[T], ttl time.Duration) *Value[T] {
	return &Value[T]{newVariable(name, "value", serde.Describe(s), ttl), s, new(deepcopy.ForStored[T](s))}
}

// Get returns a copy of the value stored for the record key being processed, and whether there is one.
func (v *Value[T]) Get() (t T, ok bool) {
	if r := v.rows.get(""); r != nil {
		return v.copy.Of(valueOf[T](r)), true
	}
	return t, false
}

// Set stores a copy of t for the record key being processed, replacing any previous value.
func (v *Value[T]) Set(t T) { Adopt(v, v.copy.Of(t)) }

// Borrow returns a pointer to the value that v holds for the current record key, without copying it, or nil if there is
// none. After modifying the value, pass it to [Adopt] to save it. Such a modification is not rolled back if processing
// the record fails.
func Borrow[T any](v *Value[T]) *T {
	if r := v.rows.get(""); r != nil {
		return &r.Value.(*valueCell[T]).value
	}
	return nil
}

// Adopt stores t in v for the current record key. Unlike [Value.Set], it makes no copy, so the store takes ownership of
// any memory that t references.
func Adopt[T any](v *Value[T], t T) { v.rows.put("", &valueCell[T]{t, v.serde, v.rows.ttl}) }

// Clear deletes the value stored for the record key being processed.
func (v *Value[T]) Clear() { v.rows.remove("") }

func (v *Value[T]) base() *variable { return &v.rows }

func (v *Value[T]) decode(_ string, raw []byte) (cell, error) {
	return decodeValueCell(raw, v.serde, v.rows.ttl)
}

// A valueCell holds a Value, a list element or a map entry.
type valueCell[T any] struct {
	value T
	serde serde.Serde[T]
	ttl   int64 // ms
}

func (c *valueCell[T]) encode(dst []byte) ([]byte, error) { return c.serde.Append(dst, c.value) }

func (c *valueCell[T]) deadline(written int64) (Deadline, bool) {
	return Deadline{Expiry, saturatingAdd(written, c.ttl)}, c.ttl > 0
}

func (c *valueCell[T]) inspect() any { return deepcopy.For[any]().Of(c.value) }

func (c *valueCell[T]) heapSize() int {
	return int(unsafe.Sizeof(*c)) + deepcopy.HeapSize(reflect.ValueOf(&c.value).Elem())
}

func decodeValueCell[T any](raw []byte, s serde.Serde[T], ttl int64) (cell, error) {
	v, err := safeDecode(s, raw)
	return &valueCell[T]{v, s, ttl}, err
}

// safeDecode decodes stored bytes and converts a serde panic into an error. It runs inside user functions, where a
// panic would wrongly be handled by the error policy for records.
func safeDecode[T any](s serde.Serde[T], raw []byte) (t T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("serde panicked while decoding stored state: %v", p)
		}
	}()
	return s.Decode(raw)
}

func valueOf[T any](r *Row[cell]) T { return r.Value.(*valueCell[T]).value }
