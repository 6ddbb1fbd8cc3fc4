package eventstore

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"reflect"
	"slices"
	"strings"
	"time"
)

// A fingerprint identifies a Go value, including its unexported fields and the types in its interfaces. It does not depend on a serde
// or on addresses, so two programs can compare what they have decoded.
type fingerprint struct {
	hash    hash.Hash
	dynamic map[reflect.Type]bool // the types found in interfaces
	visited map[reference]int
}

// A reference is the identity of a pointer, map or slice, through which a value can contain itself.
type reference struct {
	typ     reflect.Type
	address uintptr
	length  int
}

func fingerprintOf[S any](state S) *fingerprint {
	f := &fingerprint{sha256.New(), map[reflect.Type]bool{}, map[reference]int{}}
	f.add(reflect.ValueOf(&state).Elem())
	return f
}

func (f *fingerprint) String() string { return fmt.Sprintf("%.8x", f.hash.Sum(nil)) }

func (f *fingerprint) add(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.IsValid() || belongsToProcess(v.Type()):
	case kind == reflect.Interface:
		f.addDynamic(v.Elem())
	case kind == reflect.Pointer:
		if !v.IsNil() && f.enter(v, 1) {
			f.add(v.Elem())
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			f.add(v.Field(i))
		}
	case kind == reflect.Map:
		if f.enter(v, v.Len()) {
			f.addEntries(v)
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		fmt.Fprintf(f.hash, "%x", v.Bytes())
	case kind == reflect.Slice, kind == reflect.Array:
		if kind == reflect.Array || f.enter(v, v.Len()) {
			for i := range v.Len() {
				f.add(v.Index(i))
			}
		}
	case kind == reflect.String, kind <= reflect.Complex128:
		fmt.Fprintf(f.hash, "%#v", v)
	}
	fmt.Fprint(f.hash, ";")
}

func (f *fingerprint) addDynamic(v reflect.Value) {
	if !v.IsValid() {
		return
	}
	t := v.Type()
	fmt.Fprint(f.hash, t, " ") // two cases of a union may differ only in their names
	if !f.dynamic[t] {
		f.dynamic[t] = true
		describeType(f.hash, t, map[reflect.Type]int{})
	}
	f.add(v)
}

func (f *fingerprint) addEntries(m reflect.Value) {
	type entry struct {
		order      string
		key, value reflect.Value
	}
	entries := make([]entry, 0, m.Len())
	for key, value := range m.Seq2() {
		entries = append(entries, entry{fmt.Sprintf("%#v", key), key, value})
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.order, b.order) })
	for _, e := range entries {
		f.add(e.key)
		f.add(e.value)
	}
}

// enter adds a reference, and reports whether its elements have yet to be added.
func (f *fingerprint) enter(v reflect.Value, length int) bool {
	if length == 0 {
		return false
	}
	r := reference{v.Type(), v.Pointer(), length}
	n, seen := f.visited[r]
	if !seen {
		n = len(f.visited)
		f.visited[r] = n
	}
	fmt.Fprintf(f.hash, "#%d %d ", n, length)
	return !seen
}

// belongsToProcess reports whether values of t refer to shared data that is initialized on demand, and is no part of a state.
func belongsToProcess(t reflect.Type) bool {
	return t == reflect.TypeFor[*time.Location]() || strings.HasPrefix(t.PkgPath(), "google.golang.org/protobuf/internal/")
}
