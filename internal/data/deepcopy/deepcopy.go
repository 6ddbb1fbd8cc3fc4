// Package deepcopy copies values so that changing the copy in place cannot affect the original.
//
// A copy includes unexported fields and the contents of interfaces. Pointers and maps that are identical in the original
// are identical in the copy, so cycles and indexes survive. Immutable values and handles to resources are shared: see
// special_types.go. A type overrides all of this with a method DeepCopy that returns its own type.
//
// Each type is analyzed once. Types without references get no copy function at all, so callers can skip the work.
package deepcopy

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/serde"
)

// A Func copies values of type T. It is nil if assignment already makes an independent copy. It only reads its argument
// and is safe for concurrent use.
type Func[T any] func(T) (copied T, bytes int)

// onDemand is the constraint of a dummy type parameter, with which a method is compiled only where it is called.
type onDemand interface{ struct{} }

// Of returns a copy of v.
func (f Func[T]) Of[_ onDemand](v T) T {
	if f != nil {
		v, _ = f(v)
	}
	return v
}

// Sized returns a copy of v and roughly how many bytes were allocated for it.
func (f Func[T]) Sized[_ onDemand](v T) (T, int) {
	if f == nil {
		return v, 0
	}
	return f(v)
}

// For returns the copy function of T. Call it when an operator is built, not for each record.
//
//go:noinline
func For[T any]() Func[T] {
	r := rootOf(reflect.TypeFor[T]())
	if r.plan == nil {
		return nil
	}
	if f, ok := any(copyBytes).(func(T) (T, int)); ok {
		return f
	}
	if f, ok := r.method.(func(T) T); ok {
		return func(v T) (T, int) {
			if r.isSlice && *(*unsafe.Pointer)(unsafe.Pointer(&v)) == nil { // as in byMethod, the method never receives nil
				return v, 0
			}
			return f(v), unknownSize
		}
	}
	return func(v T) (T, int) {
		// The pooled slot keeps v from escaping to the heap.
		s := r.sessions.Get().(*session)
		slot := (*T)(s.slot)
		*slot = v
		r.plan.detach(s, s.slot)
		var zero T
		v, *slot = *slot, zero
		bytes := s.reset()
		r.sessions.Put(s)
		return v, bytes
	}
}

// ForStored returns the copy function for values in a state store. If T has parts that reflection cannot copy, such as
// closures, the store's serde makes the copy: it has to rebuild those parts after an eviction anyway.
//
//go:noinline
func ForStored[T any](codec serde.Serde[T]) Func[T] {
	structural := For[T]()
	if codec == nil || !rootOf(reflect.TypeFor[T]()).opaque {
		return structural
	}
	return func(v T) (T, int) {
		if encoded, err := codec.Append(nil, v); err == nil {
			if copied, err := codec.Decode(encoded); err == nil {
				return copied, len(encoded)
			}
		}
		return structural.Sized(v) // the store reports the serde's error when it writes or reads the row
	}
}

// unknownSize is the assumed size of a copy made by a DeepCopy method. It is large, so that callers copy sparingly.
const unknownSize = 64 << 10

func copyBytes(b []byte) ([]byte, int) {
	if b == nil {
		return nil, 0
	}
	copied := make([]byte, len(b))
	copy(copied, b)
	return copied, len(b)
}

// A root is the analysis of a type that is copied on its own or found in an interface.
type root struct {
	plan     *plan // nil if there is nothing to copy
	opaque   bool  // copies share parts that may be mutable
	method   any   // the DeepCopy method of a struct or slice type, as a function
	isSlice  bool
	sessions sync.Pool
}

// roots maps reflect.Type to *root. It is bounded by the number of types in the program.
var roots sync.Map

func rootOf(t reflect.Type) *root {
	if r, ok := roots.Load(t); ok {
		return r.(*root)
	}
	c := compiler{plans: map[reflect.Type]*plan{}, pointees: map[reflect.Type]bool{}}
	r := &root{plan: c.compile(t)}
	for _, f := range c.deferred {
		f()
	}
	r.opaque, r.isSlice = c.opaque, t.Kind() == reflect.Slice
	if m, ok := copyMethod(t); ok && (t.Kind() == reflect.Struct || r.isSlice) {
		r.method = m.Interface()
	}
	r.sessions.New = func() any { return &session{slot: reflect.New(t).UnsafePointer()} }
	roots.Store(t, r)
	return r
}

// A session is the state of one copy: which objects have been copied already, and to where.
type session struct {
	slot  unsafe.Pointer
	bytes int
	first []copied // searched linearly, since most values have few objects
	rest  map[object]unsafe.Pointer
}

// An object identifies a pointer's target, a map or the elements of a slice.
type object struct {
	address unsafe.Pointer
	length  int // of a slice; 0 for a map; pointee for a pointer's target
	typ     reflect.Type
}

type copied struct {
	from object
	to   unsafe.Pointer
}

const (
	pointee       = -1
	linearObjects = 16
)

func (s *session) find(o object) unsafe.Pointer {
	for i := range s.first {
		if c := &s.first[i]; c.from.address == o.address && c.from == o {
			return c.to
		}
	}
	if s.rest == nil {
		return nil
	}
	return s.rest[o]
}

func (s *session) remember(o object, to unsafe.Pointer) {
	if len(s.first) < linearObjects {
		s.first = append(s.first, copied{o, to})
		return
	}
	if s.rest == nil {
		s.rest = map[object]unsafe.Pointer{}
	}
	s.rest[o] = to
}

// reset prepares the session for reuse and returns the size of the finished copy.
func (s *session) reset() (bytes int) {
	clear(s.first)
	bytes, s.bytes, s.first, s.rest = s.bytes, 0, s.first[:0], nil
	return bytes
}
