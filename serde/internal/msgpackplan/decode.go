package msgpackplan

import (
	"encoding"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/weirstream/weir/serde/internal/access"
)

// decode reads one value into the zero variable at v. It returns false to decline.
func (p *Plan) decode(r *reader, v unsafe.Pointer, depth int) (ok bool) {
	switch p.op {
	case opString:
		b, ok := r.bytes()
		*(*string)(v) = string(b)
		return ok
	case opInt:
		n, negative, ok := r.integer()
		return ok && negative == (int64(n) < 0) && access.SetInt(v, p.size, int64(n))
	case opUint:
		n, negative, ok := r.integer()
		return ok && !negative && access.SetUint(v, p.size, n)
	case opBool:
		c := r.code()
		*(*bool)(v) = c == msgpcode.True
		return c == msgpcode.True || c == msgpcode.False
	case opFloat32, opFloat64:
		return p.decodeFloat(r, v)
	case opBytes:
		if r.consumeNil() {
			return true
		}
		b, ok := r.bytes()
		*(*[]byte)(v) = clone(b)
		return ok
	case opByteArray:
		b, ok := r.bytes()
		copy(unsafe.Slice((*byte)(v), p.size), b)
		return ok && uintptr(len(b)) == p.size
	case opTime:
		*(*time.Time)(v), ok = r.time()
		return ok
	}
	if depth++; depth > maxDepth {
		return false
	}
	switch p.op {
	case opStruct:
		return p.decodeStruct(r, v, depth)
	case opSlice:
		return r.consumeNil() || p.decodeSlice(r, v, depth)
	case opPointer:
		return r.consumeNil() || p.elem.decode(r, p.elem.typ.New(v), depth)
	case opArray:
		n, ok := r.arrayLength(r.code())
		return ok && n == p.typ.Type.Len() && p.elem.decodeElements(r, v, n, depth)
	case opMap:
		return r.consumeNil() || p.decodeMap(r, v, depth)
	}
	return !r.consumeNil() && p.decodeByMethod(r, v, depth)
}

func (p *Plan) decodeFloat(r *reader, v unsafe.Pointer) (ok bool) {
	switch c := r.code(); {
	case c == msgpcode.Double && p.op == opFloat64:
		*(*uint64)(v), ok = r.number(8)
	case c == msgpcode.Float && p.op == opFloat32:
		bits, ok := r.number(4)
		*(*uint32)(v) = uint32(bits)
		return ok && !math.IsNaN(float64(*(*float32)(v))) // see encode
	}
	return ok
}

func (p *Plan) decodeStruct(r *reader, v unsafe.Pointer, depth int) bool {
	c := r.code()
	n, ok := r.mapLength(c)
	if !ok {
		n, ok = r.arrayLength(c)
		ok = ok && n == len(p.fields)
		for i := 0; ok && i < n; i++ {
			ok = p.fields[i].plan.decode(r, unsafe.Add(v, p.fields[i].offset), depth)
		}
		return ok
	}
	var seen access.FieldSet
	for next := 0; n > 0; n-- {
		index := next
		if next >= len(p.fields) || !r.consume(p.fields[next].key) {
			name, ok := r.bytes()
			var known bool
			if index, known = p.byName[string(name)]; !ok || index == reservedName || !known && !r.skip(depth) {
				return false
			}
			if !known {
				continue
			}
		}
		if f := &p.fields[index]; !seen.Add(index) || !f.plan.decode(r, unsafe.Add(v, f.offset), depth) {
			return false
		}
		next = index + 1
	}
	return true
}

func (p *Plan) decodeSlice(r *reader, v unsafe.Pointer, depth int) bool {
	n, ok := r.arrayLength(r.code())
	slice, header := p.typ.Value(v), (*access.Slice)(v)
	if n == 0 {
		slice.Set(p.empty)
		return ok
	}
	slice.Grow(n)
	header.Len = n
	return p.elem.decodeElements(r, header.Data, n, depth)
}

func (p *Plan) decodeElements(r *reader, first unsafe.Pointer, n, depth int) bool {
	for i := range uintptr(n) {
		if !p.decode(r, unsafe.Add(first, i*p.size), depth) {
			return false
		}
	}
	return true
}

func (p *Plan) decodeMap(r *reader, v unsafe.Pointer, depth int) bool {
	n, ok := r.mapLength(r.code())
	if !ok {
		return false
	}
	m := p.typ.Value(v)
	m.Set(reflect.MakeMapWithSize(p.typ.Type, n))
	c := p.cursors.Open(m)
	for range n {
		if !p.key.decode(r, c.Key, depth) || !p.elem.decode(r, c.Elem, depth) {
			return false
		}
		c.Store()
	}
	p.cursors.Close(c)
	return true
}

// decodeByMethod passes a copy of the data, as the library does, because existing methods may retain it.
func (p *Plan) decodeByMethod(r *reader, v unsafe.Pointer, depth int) bool {
	target := p.typ.Pointer(v)
	if start := r.off; p.op == opMsgpackMethods {
		return r.skip(depth) && target.(msgpack.Unmarshaler).UnmarshalMsgpack(clone(r.src[start:r.off])) == nil
	}
	data, ok := r.bytes()
	if p.op == opBinaryMethods {
		return ok && target.(encoding.BinaryUnmarshaler).UnmarshalBinary(clone(data)) == nil
	}
	return ok && target.(encoding.TextUnmarshaler).UnmarshalText(clone(data)) == nil
}

// clone differs from bytes.Clone in that an empty result does not point into b, which would keep a fetch buffer alive.
func clone(b []byte) []byte {
	c := make([]byte, len(b))
	copy(c, b)
	return c
}
