// Package keyorder orders keys whose encoded bytes do not sort as the keys do. Stores are sorted by encoded key, so a range over
// such keys has to decode, filter and sort them.
package keyorder

import (
	"bytes"
	"cmp"
	"reflect"
	"sync"
)

// Compare orders two keys of one type, as cmp.Compare does.
type Compare func(a, b any) int

var comparers sync.Map // of reflect.Type to Compare; one entry per key type of the program

// Of returns the natural order of t, or nil if it has none. Numbers, strings, booleans, byte slices and byte arrays have one, and
// so have types with a Compare or Cmp method (time.Time, big.Int, netip.Addr, decimals) and pointers to any of these. NaN and nil
// sort first.
func Of(t reflect.Type) Compare {
	if known, ok := comparers.Load(t); ok {
		return known.(Compare)
	}
	var compare Compare
	if f := ofValues(t); f != nil {
		compare = func(a, b any) int { return f(reflect.ValueOf(a), reflect.ValueOf(b)) }
	}
	comparers.Store(t, compare)
	return compare
}

func ofValues(t reflect.Type) func(a, b reflect.Value) int {
	switch zero := reflect.Zero(t); {
	case zero.CanInt():
		return func(a, b reflect.Value) int { return cmp.Compare(a.Int(), b.Int()) }
	case zero.CanUint():
		return func(a, b reflect.Value) int { return cmp.Compare(a.Uint(), b.Uint()) }
	case zero.CanFloat():
		return func(a, b reflect.Value) int { return cmp.Compare(a.Float(), b.Float()) }
	case t.Kind() == reflect.String:
		return func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) }
	case t.Kind() == reflect.Bool:
		return func(a, b reflect.Value) int { return compareBools(a.Bool(), b.Bool()) }
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		return func(a, b reflect.Value) int {
			return bytes.Compare(pointerTo(a).Elem().Bytes(), pointerTo(b).Elem().Bytes())
		}
	case t.Kind() == reflect.Pointer && t.Elem().Kind() != reflect.Pointer:
		elem := ofValues(t.Elem())
		if elem == nil {
			return nil
		}
		return func(a, b reflect.Value) int {
			if a.IsNil() || b.IsNil() {
				return compareBools(!a.IsNil(), !b.IsNil())
			}
			return elem(a.Elem(), b.Elem())
		}
	}
	return byMethod(t)
}

func byMethod(t reflect.Type) func(a, b reflect.Value) int {
	// The names are constants, so that the linker can still drop all other unused methods.
	p := reflect.PointerTo(t)
	m, ok := p.MethodByName("Compare")
	if !ok {
		m, ok = p.MethodByName("Cmp")
	}
	if !ok || m.Type.NumIn() != 2 || m.Type.NumOut() != 1 || m.Type.Out(0).Kind() != reflect.Int {
		return nil
	}
	switch m.Type.In(1) {
	case t:
		return func(a, b reflect.Value) int { return int(m.Func.Call([]reflect.Value{pointerTo(a), b})[0].Int()) }
	case p:
		return func(a, b reflect.Value) int {
			return int(m.Func.Call([]reflect.Value{pointerTo(a), pointerTo(b)})[0].Int())
		}
	}
	return nil
}

func pointerTo(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return p
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// A Key holds a store key in decoded and encoded form.
type Key struct {
	Decoded any
	Encoded string
}

// Total compares keys like c, but breaks ties between distinct stored keys, such as -0 and 0, so that a cursor position
// is unambiguous. Greater bytes come first, which agrees with FloatSegments.
func (c Compare) Total(a, b Key) int {
	return cmp.Or(c(a.Decoded, b.Decoded), cmp.Compare(b.Encoded, a.Encoded))
}
