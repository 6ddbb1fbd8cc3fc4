package deepcopy

import (
	"math/bits"
	"reflect"
	"sync"
	"unsafe"
)

// HeapSize estimates the bytes of heap that v refers to, excluding v itself. Like a copy, it does not follow pointers to immutable
// values or resources. Large slices and maps are estimated from a sample of their elements.
func HeapSize(v reflect.Value) int {
	w := sizeWalk{seen: map[unsafe.Pointer]bool{}, steps: maxSizeSteps}
	return w.referenced(v)
}

const (
	maxSizeSteps   = 4096 // bounds the time and the recursion depth of one estimate
	sampleElements = 16
)

type sizeWalk struct {
	seen  map[unsafe.Pointer]bool
	steps int
}

func (w *sizeWalk) referenced(v reflect.Value) (n int) {
	if w.steps--; w.steps < 0 {
		return 0
	}
	switch v.Kind() {
	case reflect.String:
		return allocationSize(v.Len())
	case reflect.Pointer:
		if w.visit(v) && !isShared(v.Type()) {
			return allocationSize(int(v.Type().Elem().Size())) + w.referenced(v.Elem())
		}
	case reflect.Interface:
		if e := v.Elem(); e.Kind() == reflect.Pointer {
			return w.referenced(e)
		} else if e.IsValid() && !isShared(v.Type()) {
			return allocationSize(int(e.Type().Size())) + w.referenced(e)
		}
	case reflect.Slice:
		return allocationSize(v.Cap()*int(v.Type().Elem().Size())) + w.elements(v)
	case reflect.Array:
		return w.elements(v)
	case reflect.Map:
		if w.visit(v) {
			return mapSize(v.Type(), v.Len()) + w.entries(v)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += w.referenced(v.Field(i))
		}
	}
	return n
}

// visit reports whether a pointer or map is neither nil nor counted already.
func (w *sizeWalk) visit(v reflect.Value) bool {
	if v.IsNil() || w.seen[v.UnsafePointer()] {
		return false
	}
	w.seen[v.UnsafePointer()] = true
	return true
}

func (w *sizeWalk) elements(v reflect.Value) (n int) {
	sampled := min(v.Len(), sampleElements)
	for i := range sampled {
		n += w.referenced(v.Index(i * v.Len() / sampled))
	}
	return n * v.Len() / max(sampled, 1)
}

func (w *sizeWalk) entries(v reflect.Value) (n int) {
	if v.Len() > sampleElements { // iteration order is random, and estimates should be repeatable
		return v.Len() * (typicalSize(v.Type().Key()) + typicalSize(v.Type().Elem()))
	}
	for it := v.MapRange(); it.Next(); {
		n += w.referenced(it.Key()) + w.referenced(it.Value())
	}
	return n
}

// typicalSize is a lower estimate of the heap that one key or value of a large map refers to.
func typicalSize(t reflect.Type) (n int) {
	switch t.Kind() {
	case reflect.String, reflect.Slice, reflect.Interface:
		return 16
	case reflect.Map:
		return mapSize(t, 1)
	case reflect.Pointer:
		return allocationSize(int(t.Elem().Size()))
	case reflect.Struct:
		for f := range t.Fields() {
			n += typicalSize(f.Type)
		}
	}
	return n
}

// mapSize is the size of a Swiss table: a header and a power of two of slots, each with a control byte, that are at most 7/8 full.
func mapSize(t reflect.Type, entries int) int {
	const header, groupSlots = 48, 8
	if entries == 0 {
		return header
	}
	slots := groupSlots
	if entries > groupSlots {
		slots = 1 << bits.Len(uint(entries*8/7))
	}
	return header + allocationSize(slots*(int(t.Key().Size()+t.Elem().Size())+1))
}

// allocationSize rounds n up as the allocator's size classes do on average.
func allocationSize(n int) int { return (n + n/16 + 7) &^ 7 }

var sharedTypes sync.Map // of reflect.Type to bool; the checks are slow

func isShared(t reflect.Type) bool {
	shared, ok := sharedTypes.Load(t)
	if !ok {
		shared = isImmutable(t) || isResource(t) || isSynchronized(t)
		sharedTypes.Store(t, shared)
	}
	return shared.(bool)
}
