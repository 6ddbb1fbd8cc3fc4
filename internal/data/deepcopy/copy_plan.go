package deepcopy

import (
	"maps"
	"reflect"
	"unsafe"
)

// A detachFunc turns the shallow copy at p into a deep one.
type detachFunc func(s *session, p unsafe.Pointer)

// A plan holds the detachFunc of a type. The indirection lets recursive types refer to their own plan.
type plan struct{ detach detachFunc }

// A compiler builds the plans of all types reachable from one root.
type compiler struct {
	plans    map[reflect.Type]*plan
	pointees map[reflect.Type]bool // types that some pointer points to
	deferred []func()              // run once pointees is complete
	opaque   bool
}

// compile returns the plan of t, or nil if assignment copies it.
func (c *compiler) compile(t reflect.Type) *plan {
	if p, ok := c.plans[t]; ok {
		return p
	}
	p := &plan{}
	c.plans[t] = p
	if p.detach = c.detacher(t); p.detach == nil {
		c.plans[t] = nil
	}
	return c.plans[t]
}

func (c *compiler) detacher(t reflect.Type) detachFunc {
	if f, ok := c.special(t); ok {
		return f
	}
	switch t.Kind() {
	case reflect.Pointer:
		return c.pointer(t.Elem())
	case reflect.Slice:
		return c.slice(t, false)
	case reflect.Map:
		return c.mapping(t)
	case reflect.Struct:
		return c.structure(t)
	case reflect.Array:
		return c.array(t)
	case reflect.Interface:
		return func(s *session, p unsafe.Pointer) { detachInterface(s, at(t, p)) }
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		c.opaque = true
	}
	return nil
}

// at returns the settable value at p, even if it is an unexported field.
func at(t reflect.Type, p unsafe.Pointer) reflect.Value { return reflect.NewAt(t, p).Elem() }

// A target is a part of an object that a pointer may point to, such as the sentinel element inside a list.List.
type target struct {
	offset uintptr
	typ    reflect.Type
}

func (c *compiler) targets(t reflect.Type, offset uintptr) (found []target) {
	if c.pointees[t] {
		found = append(found, target{offset, t})
	}
	if t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			if f.Type.Kind() == reflect.Struct && f.Type.Size() > 0 {
				found = append(found, c.targets(f.Type, offset+f.Offset)...)
			}
		}
	}
	return found
}

func (s *session) rememberTargets(targets []target, from, to unsafe.Pointer) {
	for _, t := range targets {
		s.remember(object{unsafe.Add(from, t.offset), pointee, t.typ}, unsafe.Add(to, t.offset))
	}
}

func (c *compiler) pointer(elem reflect.Type) detachFunc {
	size := int(elem.Size())
	if size == 0 {
		return nil
	}
	c.pointees[elem] = true
	inner := c.compile(elem)
	var targets []target
	c.deferred = append(c.deferred, func() { targets = c.targets(elem, 0) })
	return func(s *session, p unsafe.Pointer) {
		from := *(*unsafe.Pointer)(p)
		if from == nil {
			return
		}
		to := s.find(object{from, pointee, elem})
		if to == nil {
			v := reflect.New(elem)
			v.Elem().Set(at(elem, from))
			to = v.UnsafePointer()
			s.bytes += size
			s.rememberTargets(targets, from, to)
			if inner != nil {
				inner.detach(s, to)
			}
		}
		*(*unsafe.Pointer)(p) = to
	}
}

type sliceHeader struct {
	data     unsafe.Pointer
	len, cap int
}

func (c *compiler) slice(t reflect.Type, keepCapacity bool) detachFunc {
	inner, size := c.compile(t.Elem()), int(t.Elem().Size())
	var targets []target
	if t.Elem().Kind() == reflect.Struct {
		c.deferred = append(c.deferred, func() { targets = c.targets(t.Elem(), 0) })
	}
	return func(s *session, p unsafe.Pointer) {
		h := (*sliceHeader)(p)
		if h.cap == 0 {
			return
		}
		if !keepCapacity {
			h.cap = h.len
		}
		from, tracked := object{h.data, h.len, t}, inner != nil && h.len > 0 // only such slices can contain themselves
		if tracked {
			if to := s.find(from); to != nil {
				h.data, h.cap = to, h.len
				return
			}
		}
		v := reflect.MakeSlice(t, h.len, h.cap)
		reflect.Copy(v, at(t, p))
		h.data = v.UnsafePointer()
		s.bytes += h.cap * size
		for i := 0; len(targets) > 0 && i < h.len; i++ {
			s.rememberTargets(targets, unsafe.Add(from.address, i*size), unsafe.Add(h.data, i*size))
		}
		if tracked {
			s.remember(from, h.data)
			for i := range h.len {
				inner.detach(s, unsafe.Add(h.data, i*size))
			}
		}
	}
}

func (c *compiler) array(t reflect.Type) detachFunc {
	if t.Len() == 0 {
		return nil
	}
	inner, size := c.compile(t.Elem()), int(t.Elem().Size())
	if inner == nil {
		return nil
	}
	return func(s *session, p unsafe.Pointer) {
		for i := range t.Len() {
			inner.detach(s, unsafe.Add(p, i*size))
		}
	}
}

func (c *compiler) structure(t reflect.Type) detachFunc {
	type field struct {
		offset uintptr
		plan   *plan
	}
	var fields, others []field // slices come first, because other fields may point to their elements
	for f := range t.Fields() {
		if isSynchronized(f.Type) {
			c.opaque = true
			continue
		}
		switch p := c.compile(f.Type); {
		case p == nil:
		case f.Type.Kind() != reflect.Slice:
			others = append(others, field{f.Offset, p})
		default:
			if _, custom := copyMethod(f.Type); !custom && !f.IsExported() {
				p = &plan{c.slice(f.Type, true)} // libraries use the capacity of private buffers as a limit
			}
			fields = append(fields, field{f.Offset, p})
		}
	}
	if fields = append(fields, others...); len(fields) == 0 {
		return nil
	}
	return func(s *session, p unsafe.Pointer) {
		for _, f := range fields {
			f.plan.detach(s, unsafe.Add(p, f.offset))
		}
	}
}

// commonMaps are copied by the runtime, which is several times faster than reflection.
var commonMaps = map[reflect.Type]func(unsafe.Pointer){
	reflect.TypeFor[map[string]string]():   cloneMap[string, string],
	reflect.TypeFor[map[string]int]():      cloneMap[string, int],
	reflect.TypeFor[map[string]int64]():    cloneMap[string, int64],
	reflect.TypeFor[map[string]float64]():  cloneMap[string, float64],
	reflect.TypeFor[map[string]bool]():     cloneMap[string, bool],
	reflect.TypeFor[map[string]struct{}](): cloneMap[string, struct{}],
	reflect.TypeFor[map[int64]int64]():     cloneMap[int64, int64],
}

func cloneMap[K comparable, V any](p unsafe.Pointer) { *(*map[K]V)(p) = maps.Clone(*(*map[K]V)(p)) }

func (c *compiler) mapping(t reflect.Type) detachFunc {
	keys, values := c.compile(t.Key()), c.compile(t.Elem())
	common, size := commonMaps[reflect.MapOf(t.Key(), t.Elem())], int(t.Key().Size()+t.Elem().Size())
	return func(s *session, p unsafe.Pointer) {
		m := at(t, p)
		if m.IsNil() {
			return
		}
		from := object{m.UnsafePointer(), 0, t}
		if to := s.find(from); to != nil {
			*(*unsafe.Pointer)(p) = to
			return
		}
		s.bytes += m.Len() * size
		if common != nil {
			common(p)
			s.remember(from, m.UnsafePointer())
			return
		}
		to := reflect.MakeMapWithSize(t, m.Len())
		s.remember(from, to.UnsafePointer())
		k, v := reflect.New(t.Key()), reflect.New(t.Elem())
		for it := m.MapRange(); it.Next(); {
			k.Elem().SetIterKey(it)
			v.Elem().SetIterValue(it)
			if keys != nil {
				keys.detach(s, k.UnsafePointer())
			}
			if values != nil {
				values.detach(s, v.UnsafePointer())
			}
			to.SetMapIndex(k.Elem(), v.Elem())
		}
		m.Set(to)
	}
}

func detachInterface(s *session, v reflect.Value) {
	if v.IsNil() {
		return
	}
	t := v.Elem().Type()
	if p := rootOf(t).plan; p != nil {
		boxed := reflect.New(t)
		boxed.Elem().Set(v.Elem())
		p.detach(s, boxed.UnsafePointer())
		v.Set(boxed.Elem())
	}
}
