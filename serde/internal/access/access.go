// Package access reads and writes Go values by address for the JSON and MessagePack plans.
//
// Every address is that of a variable of the stated type. Offsets and sizes come from package reflect, and so does every
// allocation, so the garbage collector always knows the type of the memory. Input bytes never become part of a value.
package access

import (
	"reflect"
	"unsafe"
)

// A Type gives access to variables of one Go type.
type Type struct {
	// Embedding would give this type a MethodByName method, and the linker would then keep every exported method of the program.
	Type reflect.Type

	nilPointer any // (*T)(nil)
}

// TypeOf returns the Type for t.
func TypeOf(t reflect.Type) Type { return Type{t, reflect.Zero(reflect.PointerTo(t)).Interface()} }

// Pointer returns p as a *T. It equals reflect.NewAt(t, p).Interface(), which has to look up the pointer type on every call.
func (t *Type) Pointer(p unsafe.Pointer) any {
	pointer := t.nilPointer
	(*struct{ typ, data unsafe.Pointer })(unsafe.Pointer(&pointer)).data = p
	return pointer
}

// Value returns the variable at p.
func (t *Type) Value(p unsafe.Pointer) reflect.Value { return reflect.ValueOf(t.Pointer(p)).Elem() }

// New points the pointer variable at p to a new zero T, and returns the address of that value.
func (t *Type) New(p unsafe.Pointer) unsafe.Pointer {
	target := reflect.New(t.Type).UnsafePointer()
	*(*unsafe.Pointer)(p) = target
	return target
}

// Slice is the memory layout of every slice.
type Slice struct {
	Data     unsafe.Pointer
	Len, Cap int
}

// Int reads a signed integer of size bytes.
func Int(p unsafe.Pointer, size uintptr) int64 {
	switch size {
	case 8:
		return *(*int64)(p)
	case 4:
		return int64(*(*int32)(p))
	case 2:
		return int64(*(*int16)(p))
	}
	return int64(*(*int8)(p))
}

// Uint reads an unsigned integer of size bytes.
func Uint(p unsafe.Pointer, size uintptr) uint64 {
	switch size {
	case 8:
		return *(*uint64)(p)
	case 4:
		return uint64(*(*uint32)(p))
	case 2:
		return uint64(*(*uint16)(p))
	}
	return uint64(*(*uint8)(p))
}

// SetInt writes a signed integer of size bytes, and reports whether n fits.
func SetInt(p unsafe.Pointer, size uintptr, n int64) bool {
	switch size {
	case 8:
		*(*int64)(p) = n
		return true
	case 4:
		*(*int32)(p) = int32(n)
		return n == int64(int32(n))
	case 2:
		*(*int16)(p) = int16(n)
		return n == int64(int16(n))
	}
	*(*int8)(p) = int8(n)
	return n == int64(int8(n))
}

// SetUint writes an unsigned integer of size bytes, and reports whether n fits.
func SetUint(p unsafe.Pointer, size uintptr, n uint64) bool {
	switch size {
	case 8:
		*(*uint64)(p) = n
		return true
	case 4:
		*(*uint32)(p) = uint32(n)
	case 2:
		*(*uint16)(p) = uint16(n)
	default:
		*(*uint8)(p) = uint8(n)
	}
	return n>>(8*size) == 0
}

// IsEmpty reports whether the variable at p is empty in the sense of the omitempty option. Structs never are.
func (t *Type) IsEmpty(p unsafe.Pointer) bool {
	switch t.Type.Kind() {
	case reflect.String:
		return *(*string)(p) == ""
	case reflect.Bool:
		return !*(*bool)(p)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return Uint(p, t.Type.Size()) == 0
	case reflect.Float32:
		return *(*float32)(p) == 0
	case reflect.Float64:
		return *(*float64)(p) == 0
	case reflect.Pointer:
		return *(*unsafe.Pointer)(p) == nil
	case reflect.Slice:
		return (*Slice)(p).Len == 0
	case reflect.Map, reflect.Array:
		return t.Value(p).Len() == 0
	case reflect.Interface:
		return t.Value(p).IsNil()
	}
	return false
}

// Contains reports whether t, or a type that it holds without indirection, satisfies match.
func Contains(t reflect.Type, match func(reflect.Type) bool) bool {
	switch {
	case match(t):
		return true
	case t.Kind() == reflect.Array:
		return Contains(t.Elem(), match)
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && Contains(f.Type, match) {
				return true
			}
		}
	}
	return false
}

// Zeroer is the method that both formats consult before they omit a field.
type Zeroer interface {
	// IsZero reports whether the value may be omitted.
	IsZero() bool
}

// CallIsZero calls the IsZero method of the variable at p. A nil pointer is zero without a call.
func (t *Type) CallIsZero(p unsafe.Pointer) bool {
	if t.Type.Kind() == reflect.Pointer {
		return *(*unsafe.Pointer)(p) == nil || t.Value(p).Interface().(Zeroer).IsZero()
	}
	return t.Pointer(p).(Zeroer).IsZero()
}

// MaxFields is the capacity of a FieldSet, and so the largest number of fields in a struct with a plan.
const MaxFields = 256

// A FieldSet records which fields of a struct have been decoded.
type FieldSet [MaxFields / 64]uint64

// Add adds field i and reports whether it was absent.
func (s *FieldSet) Add(i int) bool {
	word, bit := &s[uint8(i)/64], uint64(1)<<(uint(i)%64)
	absent := *word&bit == 0
	*word |= bit
	return absent
}
