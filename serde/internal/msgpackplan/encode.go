package msgpackplan

import (
	"encoding"
	"encoding/binary"
	"math"
	"time"
	"unsafe"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/weirstream/weir/serde/internal/access"
)

// encode appends the variable at v. Like all functions that append in this package, it returns nil to decline.
func (p *Plan) encode(dst []byte, v unsafe.Pointer, depth int) []byte {
	switch p.op {
	case opString:
		return appendString(dst, *(*string)(v))
	case opInt:
		return appendInt(dst, access.Int(v, p.size))
	case opUint:
		return appendUint(dst, access.Uint(v, p.size))
	case opBool:
		if *(*bool)(v) {
			return append(dst, msgpcode.True)
		}
		return append(dst, msgpcode.False)
	case opFloat32:
		if math.IsNaN(float64(*(*float32)(v))) {
			return nil // the library converts to float64 and back, which can change the bits of a NaN
		}
		return binary.BigEndian.AppendUint32(append(dst, msgpcode.Float), *(*uint32)(v))
	case opFloat64:
		return binary.BigEndian.AppendUint64(append(dst, msgpcode.Double), *(*uint64)(v))
	case opBytes:
		return appendBytes(dst, *(*[]byte)(v))
	case opByteArray:
		return appendBytes(dst, unsafe.Slice((*byte)(v), p.size))
	case opTime:
		return appendTime(dst, (*time.Time)(v))
	}
	if depth++; depth > maxDepth {
		return nil
	}
	switch p.op {
	case opStruct:
		return p.encodeStruct(dst, v, depth)
	case opSlice:
		if s := (*access.Slice)(v); s.Data != nil {
			return p.elem.encodeElements(dst, s.Data, s.Len, depth)
		}
		return append(dst, msgpcode.Nil)
	case opPointer:
		if target := *(*unsafe.Pointer)(v); target != nil {
			return p.elem.encode(dst, target, depth)
		}
		return append(dst, msgpcode.Nil)
	case opArray:
		return p.elem.encodeElements(dst, v, p.typ.Type.Len(), depth)
	case opMap:
		return p.encodeMap(dst, v, depth)
	}
	return p.encodeByMethod(dst, v, depth)
}

func (p *Plan) encodeStruct(dst []byte, v unsafe.Pointer, depth int) []byte {
	switch {
	case p.asArray:
		dst = appendHeader(dst, msgpcode.FixedArrayLow, msgpcode.Array16, len(p.fields))
	case p.omits:
		dst = appendHeader(dst, msgpcode.FixedMapLow, msgpcode.Map16, p.countWritten(v))
	default:
		dst = appendHeader(dst, msgpcode.FixedMapLow, msgpcode.Map16, len(p.fields))
	}
	for i := range p.fields {
		f := &p.fields[i]
		if !p.asArray {
			if f.omitEmpty && f.isOmitted(v) {
				continue
			}
			dst = append(dst, f.key...)
		}
		switch value := unsafe.Add(v, f.offset); f.plan.op { // the most common types bypass encode
		case opString:
			dst = appendString(dst, *(*string)(value))
		case opInt:
			dst = appendInt(dst, access.Int(value, f.plan.size))
		default:
			if dst = f.plan.encode(dst, value, depth); dst == nil {
				return nil
			}
		}
	}
	return dst
}

func (p *Plan) encodeElements(dst []byte, first unsafe.Pointer, n, depth int) []byte {
	dst = appendHeader(dst, msgpcode.FixedArrayLow, msgpcode.Array16, n)
	for i := uintptr(0); i < uintptr(n) && dst != nil; i++ {
		dst = p.encode(dst, unsafe.Add(first, i*p.size), depth)
	}
	return dst
}

func (p *Plan) encodeMap(dst []byte, v unsafe.Pointer, depth int) []byte {
	m := p.typ.Value(v)
	if m.IsNil() {
		return append(dst, msgpcode.Nil)
	}
	dst = appendHeader(dst, msgpcode.FixedMapLow, msgpcode.Map16, m.Len())
	c := p.cursors.Open(m)
	for c.Next() {
		from := len(dst)
		if dst = p.key.encode(dst, c.Key, depth); dst == nil {
			return nil
		}
		if dst = p.elem.encode(dst, c.Elem, depth); dst == nil {
			return nil
		}
		switch p.order {
		case byKey:
			c.Wrote(*(*string)(c.Key), from, len(dst))
		case byBytes:
			c.Wrote("", from, len(dst))
		}
	}
	c.Sort(dst)
	p.cursors.Close(c)
	return dst
}

func (p *Plan) encodeByMethod(dst []byte, v unsafe.Pointer, depth int) []byte {
	var data []byte
	var err error
	switch m := p.typ.Pointer(v); p.op {
	case opBinaryMethods:
		data, err = m.(encoding.BinaryMarshaler).MarshalBinary()
	case opTextMethods:
		data, err = m.(encoding.TextMarshaler).MarshalText()
	default:
		data, err = m.(msgpack.Marshaler).MarshalMsgpack()
		if r := (reader{src: data, budget: len(data)}); err != nil || !r.skip(depth) || r.off != len(data) {
			return nil
		}
		return append(dst, data...)
	}
	if err != nil {
		return nil
	}
	return appendBytes(dst, data)
}

// appendHeader appends the length of an array or map.
func appendHeader(dst []byte, fixed, code16 byte, n int) []byte {
	if n < 16 {
		return append(dst, fixed|byte(n))
	}
	return appendLength(dst, code16, n)
}

// appendLength appends a length of 16 or 32 bits. The code for 32 bits always follows that for 16.
func appendLength(dst []byte, code16 byte, n int) []byte {
	if n <= math.MaxUint16 {
		return binary.BigEndian.AppendUint16(append(dst, code16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(dst, code16+1), uint32(n))
}

func appendString(dst []byte, s string) []byte {
	switch {
	case len(s) < 32:
		dst = append(dst, msgpcode.FixedStrLow|byte(len(s)))
	case len(s) <= math.MaxUint8:
		dst = append(dst, msgpcode.Str8, byte(len(s)))
	default:
		dst = appendLength(dst, msgpcode.Str16, len(s))
	}
	return append(dst, s...)
}

func appendBytes(dst, b []byte) []byte {
	switch {
	case b == nil:
		return append(dst, msgpcode.Nil)
	case len(b) <= math.MaxUint8:
		dst = append(dst, msgpcode.Bin8, byte(len(b)))
	default:
		dst = appendLength(dst, msgpcode.Bin16, len(b))
	}
	return append(dst, b...)
}

func appendUint(dst []byte, n uint64) []byte {
	switch {
	case n <= math.MaxInt8:
		return append(dst, byte(n))
	case n <= math.MaxUint8:
		return append(dst, msgpcode.Uint8, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, msgpcode.Uint16), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, msgpcode.Uint32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, msgpcode.Uint64), n)
}

func appendInt(dst []byte, n int64) []byte {
	switch {
	case n >= 0:
		return appendUint(dst, uint64(n))
	case n >= -32:
		return append(dst, byte(n))
	case n >= math.MinInt8:
		return append(dst, msgpcode.Int8, byte(n))
	case n >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(dst, msgpcode.Int16), uint16(n))
	case n >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(dst, msgpcode.Int32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, msgpcode.Int64), uint64(n))
}

// The headers of the three timestamp formats in the MessagePack specification.
const (
	timestamp32 = "\xd6\xff"     // seconds
	timestamp64 = "\xd7\xff"     // 30 bits of nanoseconds, 34 bits of seconds
	timestamp96 = "\xc7\x0c\xff" // nanoseconds, signed seconds

	secondsBits = 34
)

func appendTime(dst []byte, t *time.Time) []byte {
	seconds, nanos := uint64(t.Unix()), uint64(t.Nanosecond())
	switch {
	case nanos == 0 && seconds <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, timestamp32...), uint32(seconds))
	case seconds < 1<<secondsBits:
		return binary.BigEndian.AppendUint64(append(dst, timestamp64...), nanos<<secondsBits|seconds)
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(append(dst, timestamp96...), uint32(nanos)), seconds)
}
