package jsonplan

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"math"
	"strconv"
	"sync"
	"time"
	"unsafe"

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
		return strconv.AppendUint(dst, access.Uint(v, p.size), 10)
	case opQuotedInt:
		return append(strconv.AppendInt(append(dst, '"'), access.Int(v, p.size), 10), '"')
	case opQuotedUint:
		return append(strconv.AppendUint(append(dst, '"'), access.Uint(v, p.size), 10), '"')
	case opBool:
		return strconv.AppendBool(dst, *(*bool)(v))
	case opFloat:
		if p.size == 4 {
			return appendFloat(dst, *(*float32)(v), 32)
		}
		return appendFloat(dst, *(*float64)(v), 64)
	case opBytes:
		if b := *(*[]byte)(v); b != nil {
			return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"')
		}
		return append(dst, "null"...)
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
		return append(dst, "null"...)
	case opPointer:
		if target := *(*unsafe.Pointer)(v); target != nil {
			return p.elem.encode(dst, target, depth)
		}
		return append(dst, "null"...)
	case opArray:
		return p.elem.encodeElements(dst, v, p.typ.Type.Len(), depth)
	case opMap:
		return p.encodeMap(dst, v, depth)
	case opJSONMethods:
		return appendMarshaled(dst, p.typ.Pointer(v).(json.Marshaler))
	case opTextMethods:
		return appendText(dst, p.typ.Pointer(v).(encoding.TextMarshaler))
	}
	return delegate(dst, p.typ.Pointer(v))
}

// enclose completes an array or object that began at start, and whose elements were each written after a comma.
func enclose(dst []byte, start int, opening, closing byte) []byte {
	if len(dst) == start {
		return append(dst, opening, closing)
	}
	dst[start] = opening
	return append(dst, closing)
}

func (p *Plan) encodeStruct(dst []byte, v unsafe.Pointer, depth int) []byte {
	start := len(dst)
	for i := range p.fields {
		f := &p.fields[i]
		value := unsafe.Add(v, f.offset)
		if (f.omitEmpty || f.omitZero) && f.isOmitted(value) {
			continue
		}
		switch dst = append(dst, f.prefix...); f.plan.op { // the most common types bypass encode
		case opString:
			dst = appendString(dst, *(*string)(value))
		case opInt:
			dst = appendInt(dst, access.Int(value, f.plan.size))
		default:
			dst = f.plan.encode(dst, value, depth)
		}
		if dst == nil {
			return nil
		}
	}
	return enclose(dst, start, '{', '}')
}

func (p *Plan) encodeElements(dst []byte, first unsafe.Pointer, n, depth int) []byte {
	start := len(dst)
	for i := range uintptr(n) {
		if dst = p.encode(append(dst, ','), unsafe.Add(first, i*p.size), depth); dst == nil {
			return nil
		}
	}
	return enclose(dst, start, '[', ']')
}

func (p *Plan) encodeMap(dst []byte, v unsafe.Pointer, depth int) []byte {
	m := p.typ.Value(v)
	if m.IsNil() {
		return append(dst, "null"...)
	}
	start, c := len(dst), p.cursors.Open(m)
	for c.Next() {
		from := len(dst)
		if dst = p.key.encode(append(dst, ','), c.Key, depth); dst == nil {
			return nil
		}
		if dst = p.elem.encode(append(dst, ':'), c.Elem, depth); dst == nil {
			return nil
		}
		name := "" // integers sort as text, which is the order of their bytes, because a quote precedes all digits
		if p.key.op == opString {
			name = *(*string)(c.Key)
		}
		c.Wrote(name, from, len(dst))
	}
	c.Sort(dst)
	p.cursors.Close(c)
	return enclose(dst, start, '{', '}')
}

// appendInt writes small numbers directly, because strconv formats into a buffer and then copies.
func appendInt(dst []byte, n int64) []byte {
	switch u := uint32(n); {
	case n < 0 || n >= 10_000:
		return strconv.AppendInt(dst, n, 10)
	case u < 10:
		return append(dst, '0'+byte(u))
	case u < 100:
		return append(dst, '0'+byte(u/10), '0'+byte(u%10))
	case u < 1000:
		return append(dst, '0'+byte(u/100), '0'+byte(u/10%10), '0'+byte(u%10))
	default:
		return append(dst, '0'+byte(u/1000), '0'+byte(u/100%10), '0'+byte(u/10%10), '0'+byte(u%10))
	}
}

// appendFloat formats like ECMAScript: with an exponent only for very small and very large numbers.
func appendFloat[F float32 | float64](dst []byte, f F, bits int) []byte {
	switch size := F(math.Abs(float64(f))); {
	case size == 0 || size >= 1e-6 && size < 1e21:
		return strconv.AppendFloat(dst, float64(f), 'f', -1, bits)
	case math.IsNaN(float64(f)) || math.IsInf(float64(f), 0):
		return nil
	}
	dst = strconv.AppendFloat(dst, float64(f), 'e', -1, bits)
	if last := len(dst) - 1; string(dst[last-3:last]) == "e-0" { // strconv pads the exponent to two digits
		return append(dst[:last-1], dst[last])
	}
	return dst
}

func appendTime(dst []byte, t *time.Time) []byte {
	dst, err := t.AppendText(append(dst, '"'))
	if err != nil {
		return nil
	}
	return append(dst, '"')
}

func appendText(dst []byte, m encoding.TextMarshaler) []byte {
	var text []byte
	var err error
	if a, ok := m.(encoding.TextAppender); ok {
		text, err = a.AppendText(append(dst, '"')[len(dst)+1:]) // uses the spare capacity of dst, if there is any
	} else {
		text, err = m.MarshalText()
	}
	switch {
	case err != nil:
		return nil
	case isPlain(text):
		return append(append(append(dst, '"'), text...), '"')
	}
	return appendEscaped(dst, string(text))
}

func appendMarshaled(dst []byte, m json.Marshaler) []byte {
	raw, err := m.MarshalJSON()
	last := len(raw) - 1
	switch {
	case err != nil || len(raw) == 0:
		return nil
	case last > 0 && raw[0] == '"' && raw[last] == '"' && isPlain(raw[1:last]), skipNumber(raw, 0) == len(raw):
		return append(dst, raw...)
	}
	return delegate(dst, json.RawMessage(raw)) // validates, compacts and escapes
}

// appender is an io.Writer that appends to a byte slice.
type appender struct{ buf []byte }

func (a *appender) Write(p []byte) (int, error) {
	a.buf = append(a.buf, p...)
	return len(p), nil
}

var (
	appenders = sync.Pool{New: func() any { return new(appender) }}
	likeV1    = json.DefaultOptionsV1()
)

// maxDelegatedDepth is what remains of the nesting limit of encoding/json inside the deepest part of a plan.
const maxDelegatedDepth = 10_000 - maxDepth

// delegate appends v as encoding/json writes it.
func delegate(dst []byte, v any) []byte {
	a := appenders.Get().(*appender)
	a.buf = dst
	err := jsonv2.MarshalWrite(a, v, likeV1)
	out := a.buf
	a.buf = nil
	appenders.Put(a)
	if err != nil {
		return nil
	}
	added := out[len(dst):]
	if len(added) > maxDelegatedDepth && bytes.Count(added, []byte("["))+bytes.Count(added, []byte("{")) > maxDelegatedDepth {
		return nil
	}
	return out
}
