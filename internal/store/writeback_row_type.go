package store

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/serde"
)

// The compiler generates every method of a generic type again for each record type of an application. The write-back cache and the
// key-value store are therefore not generic. They handle a *Row[V] as a *rowBase, and reach its value through a
// rowType. [Writeback] and [KeyValue] convert between the two.
//
// The conversion is safe because all rows of a store are allocated as Row[V] with the store's V: by rowType.alloc, or by generic code.

// A rowBase is a Row of any type, without its value. Value is the last field of a Row, so the others have the same offsets for every V.
// A small value may lie in the padding of a rowBase, so after assigning a whole rowBase, the value must be cleared.
type rowBase Row[struct{}]

// A rowType holds the operations that depend on the type of a store's values.
type rowType struct {
	alloc       func(key []byte) *rowBase
	clearValue  func(*rowBase)
	appendValue func(dst []byte, r *rowBase) ([]byte, error)
	decodeValue func(src []byte, r *rowBase) error
	row         reflect.Type // Row[V]
}

//go:noinline
func newRowType[V any](s serde.Serde[V]) *rowType {
	return &rowType{
		alloc: allocRow[V],
		clearValue: func(r *rowBase) {
			var zero V
			typedRow[V](r).Value = zero
		},
		appendValue: func(dst []byte, r *rowBase) ([]byte, error) { return s.Append(dst, typedRow[V](r).Value) },
		decodeValue: func(src []byte, r *rowBase) (err error) {
			typedRow[V](r).Value, err = s.Decode(src)
			return err
		},
		row: reflect.TypeFor[Row[V]](),
	}
}

// valueField is the index of Value in a Row.
var valueField = reflect.TypeFor[rowBase]().NumField() - 1

// valueAddress returns a pointer to the value of r.
func (t *rowType) valueAddress(r *rowBase) any {
	return reflect.NewAt(t.row, unsafe.Pointer(r)).Elem().Field(valueField).Addr().Interface()
}

func baseOf[V any](r *Row[V]) *rowBase { return (*rowBase)(unsafe.Pointer(r)) }

// typedRow is the inverse of baseOf.
func typedRow[V any](r *rowBase) *Row[V] { return (*Row[V])(unsafe.Pointer(r)) }

// typedResult is typedRow for the results of a call that may fail.
func typedResult[V any](r *rowBase, err error) (*Row[V], error) { return typedRow[V](r), err }

// baseRows returns the same slice with another element type.
func baseRows[V any](rows []*Row[V]) []*rowBase {
	return unsafe.Slice((**rowBase)(unsafe.Pointer(unsafe.SliceData(rows))), len(rows))
}

// allocRow returns an empty row for key. A short key is allocated together with its row, so that the key comparison and
// the update that follows touch the same CPU cache lines.
func allocRow[V any](key []byte) *rowBase {
	switch n := len(key); {
	case n == 0:
	case n <= 16:
		b := &struct {
			row Row[V]
			key [16]byte
		}{}
		b.row.key = unsafe.String(&b.key[0], copy(b.key[:], key))
		return baseOf(&b.row)
	case n <= 40: // fits a UUID in text form
		b := &struct {
			row Row[V]
			key [40]byte
		}{}
		b.row.key = unsafe.String(&b.key[0], copy(b.key[:], key))
		return baseOf(&b.row)
	}
	return baseOf(&Row[V]{key: string(key)})
}
