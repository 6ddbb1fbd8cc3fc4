package streamtest

import (
	"bytes"
	"encoding"
	"math"
	"math/big"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"google.golang.org/protobuf/proto"
)

// Equal reports whether two results are the same. It is like [reflect.DeepEqual], but
// ignores differences in representation, at any depth:
//
//   - NaN equals NaN, also as a map key.
//   - Times are equal if they have the same instant and zone offset.
//   - Numbers of math/big are compared by value, and protocol buffer messages by proto.Equal.
//   - Structs without exported fields, such as sketches, are also equal if MarshalBinary
//     returns the same bytes for both.
func Equal(a, b any) bool {
	return comparer{}.equal(reflect.ValueOf(a), reflect.ValueOf(b))
}

// A comparer holds the references that are being compared, to stop at cycles.
type comparer map[referencePair]bool

type referencePair struct {
	a, b unsafe.Pointer
	typ  reflect.Type
}

func (c comparer) equal(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() {
		return false
	}
	if k := a.Kind(); k == reflect.Pointer || k == reflect.Map || k == reflect.Slice {
		if a.IsNil() != b.IsNil() || k != reflect.Pointer && a.Len() != b.Len() {
			return false
		}
		pair := referencePair{a.UnsafePointer(), b.UnsafePointer(), a.Type()}
		if pair.a == pair.b || c[pair] {
			return true
		}
		c[pair] = true
		defer delete(c, pair)
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return c.equal(a.Elem(), b.Elem())
	case reflect.Slice, reflect.Array:
		for i := range a.Len() {
			if !c.equal(a.Index(i), b.Index(i)) {
				return false
			}
		}
		return true
	case reflect.Map:
		return c.equalMaps(a, b)
	case reflect.Struct:
		return c.equalStructs(addressable(a), addressable(b))
	case reflect.Float32, reflect.Float64:
		return a.Float() == b.Float() || math.IsNaN(a.Float()) && math.IsNaN(b.Float())
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	}
	return a.Equal(b)
}

// equalMaps searches for the entries that a lookup cannot find: those whose keys
// contain NaN, times or pointers.
func (c comparer) equalMaps(a, b reflect.Value) bool {
	var unmatched [][2]reflect.Value
	for k, v := range b.Seq2() {
		if own := a.MapIndex(k); !own.IsValid() {
			unmatched = append(unmatched, [2]reflect.Value{k, v})
		} else if !c.equal(own, v) {
			return false
		}
	}
	for k, v := range a.Seq2() {
		if b.MapIndex(k).IsValid() {
			continue
		}
		i := slices.IndexFunc(unmatched, func(e [2]reflect.Value) bool { return c.equal(k, e[0]) && c.equal(v, e[1]) })
		if i < 0 {
			return false
		}
		unmatched = slices.Delete(unmatched, i, i+1)
	}
	return true
}

func (c comparer) equalStructs(a, b reflect.Value) bool {
	y := b.Addr().Interface()
	switch x := a.Addr().Interface().(type) {
	case *time.Time:
		_, offset := x.Zone()
		_, other := y.(*time.Time).Zone()
		return x.Equal(*y.(*time.Time)) && offset == other
	case *big.Int:
		return x.Cmp(y.(*big.Int)) == 0
	case *big.Float:
		return x.Cmp(y.(*big.Float)) == 0
	case *big.Rat:
		return x.Cmp(y.(*big.Rat)) == 0
	case proto.Message:
		if x.ProtoReflect().Interface() == x { // not a struct that embeds a message
			return proto.Equal(x, y.(proto.Message))
		}
	}
	for i := range a.NumField() {
		if !c.equal(field(a, i), field(b, i)) {
			return sameEncoding(a, b)
		}
	}
	return true
}

// sameEncoding compares opaque structs, whose fields may hold buffers and caches.
func sameEncoding(a, b reflect.Value) bool {
	for f := range a.Type().Fields() {
		if f.IsExported() || f.Anonymous {
			return false
		}
	}
	m, ok := a.Addr().Interface().(encoding.BinaryMarshaler)
	if !ok {
		return false
	}
	x, xerr := m.MarshalBinary()
	y, yerr := b.Addr().Interface().(encoding.BinaryMarshaler).MarshalBinary()
	return xerr == nil && yerr == nil && bytes.Equal(x, y)
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

// field returns a field of an addressable struct, usable even if it is unexported.
func field(v reflect.Value, i int) reflect.Value {
	return reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()).Elem()
}
