package jsonplan

import (
	"encoding"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/serde/internal/access"
)

// decode reads the value at offset i, which may be declined, into the zero variable at v.
func (p *Plan) decode(src []byte, i int, v unsafe.Pointer, depth int) int {
	i = skipSpace(src, i)
	if at(src, i) == 'n' && p.op != opDelegate && p.op != opJSONMethods {
		return literal(src, i, "null")
	}
	switch p.op {
	case opString:
		return decodeString(src, i, (*string)(v))
	case opInt, opUint:
		return p.decodeInteger(src, i, v)
	case opQuotedInt, opQuotedUint:
		return literal(src, p.decodeInteger(src, literal(src, i, `"`), v), `"`)
	case opBool:
		if *(*bool)(v) = at(src, i) == 't'; *(*bool)(v) {
			return literal(src, i, "true")
		}
		return literal(src, i, "false")
	case opFloat:
		return p.decodeFloat(src, i, v)
	case opBytes, opTime, opTextMethods:
		return p.decodeText(src, i, v)
	}
	if depth++; depth > maxDepth || i == declined {
		return declined
	}
	switch p.op {
	case opStruct:
		return p.decodeStruct(src, i, v, depth)
	case opSlice:
		return p.decodeSlice(src, i, v, depth)
	case opPointer:
		return p.elem.decode(src, i, p.elem.typ.New(v), depth)
	case opArray:
		return p.decodeArray(src, i, v, depth)
	case opMap:
		return p.decodeMap(src, i, v, depth)
	}
	return p.decodeRaw(src, i, v, depth)
}

func (p *Plan) decodeInteger(src []byte, i int, v unsafe.Pointer) int {
	negative := at(src, i) == '-'
	if negative {
		i++
	}
	n, end := readDigits(src, i)
	var fits bool
	switch {
	case p.op == opUint || p.op == opQuotedUint:
		fits = !negative && access.SetUint(v, p.size, n)
	case negative:
		fits = n <= -math.MinInt64 && access.SetInt(v, p.size, int64(-n))
	default:
		fits = n <= math.MaxInt64 && access.SetInt(v, p.size, int64(n))
	}
	if !fits {
		return declined
	}
	return end
}

func (p *Plan) decodeFloat(src []byte, i int, v unsafe.Pointer) int {
	end := skipNumber(src, i)
	if end == declined {
		return declined
	}
	f, err := strconv.ParseFloat(string(src[i:end]), 8*int(p.size))
	if err != nil {
		return declined
	}
	if p.size == 4 {
		*(*float32)(v) = float32(f)
	} else {
		*(*float64)(v) = f
	}
	return end
}

// decodeText decodes the types that parse the contents of a string.
func (p *Plan) decodeText(src []byte, i int, v unsafe.Pointer) int {
	text, end, _ := readString(src, i)
	if end == declined {
		return declined
	}
	var err error
	switch p.op {
	case opBytes:
		*(*[]byte)(v), err = base64.StdEncoding.AppendDecode([]byte{}, text)
	case opTime:
		err = (*time.Time)(v).UnmarshalText(text)
	default:
		err = p.typ.Pointer(v).(encoding.TextUnmarshaler).UnmarshalText(text)
	}
	if err != nil {
		return declined
	}
	return end
}

// decodeRaw passes a whole value to UnmarshalJSON or to encoding/json.
func (p *Plan) decodeRaw(src []byte, i int, v unsafe.Pointer, depth int) int {
	end := skipValue(src, i, depth)
	if end == declined {
		return declined
	}
	var err error
	if raw, target := src[i:end:end], p.typ.Pointer(v); p.op == opJSONMethods {
		err = target.(json.Unmarshaler).UnmarshalJSON(raw)
	} else {
		err = json.Unmarshal(raw, target)
	}
	if err != nil {
		return declined
	}
	return end
}

// decodeStruct is the inner loop for most records. It handles the expected name, strings and commas without further calls.
func (p *Plan) decodeStruct(src []byte, i int, v unsafe.Pointer, depth int) int {
	var seen access.FieldSet
	next := 0 // most producers write the fields in the order of the struct
	i, more := enter(src, i, '{', '}')
	for more {
		index, value := next, declined
		if i = skipSpace(src, i); next < len(p.fields) {
			if k := &p.fields[next].key; len(k.text) > 16 || len(src)-i < 16 {
				value = literal(src, i, k.text)
			} else if b := src[i : i+16]; binary.LittleEndian.Uint64(b)&k.masks[0] == k.words[0] &&
				binary.LittleEndian.Uint64(b[8:])&k.masks[1] == k.words[1] {
				value = i + len(k.text)
			}
		}
		if value == declined {
			if index, value = p.readName(src, i); index < 0 {
				i, more = advance(src, skipValue(src, value, depth), '}')
				continue
			}
		}
		if !seen.Add(index) {
			return declined // encoding/json merges the values of a repeated field
		}
		f := &p.fields[index]
		switch target, first := unsafe.Add(v, f.offset), at(src, value); {
		case f.plan.op == opString && first == '"':
			i = decodeString(src, value, (*string)(target))
		case f.plan.op == opInt && isDigit(first):
			i = f.plan.decodeInteger(src, value, target)
		default:
			i = f.plan.decode(src, value, target, depth)
		}
		if next = index + 1; at(src, i) == ',' {
			i++
		} else {
			i, more = advance(src, i, '}')
		}
	}
	return i
}

// readName consumes a name and its colon, and returns the index of its field, or -1.
func (p *Plan) readName(src []byte, i int) (index, end int) {
	name, end, plain := readString(src, i)
	if end = expect(src, end, ':'); plain {
		return p.findASCII(name), end
	}
	return p.findFolded(name), end
}

// A new slice has room for up to firstElements, within firstBytes. That saves the first reallocations and wastes little memory.
const (
	firstElements = 4
	firstBytes    = 128
)

func (p *Plan) decodeSlice(src []byte, i int, v unsafe.Pointer, depth int) int {
	slice, header := p.typ.Value(v), (*access.Slice)(v)
	i, more := enter(src, i, '[', ']')
	if !more {
		slice.Set(p.empty)
		return i
	}
	slice.Grow(max(1, min(firstElements, firstBytes/max(1, int(p.elem.size)))))
	for ; more; i, more = advance(src, i, ']') {
		if header.Len == header.Cap {
			slice.Grow(1)
		}
		header.Len++
		i = p.elem.decode(src, i, unsafe.Add(header.Data, uintptr(header.Len-1)*p.elem.size), depth)
	}
	return i
}

func (p *Plan) decodeArray(src []byte, i int, v unsafe.Pointer, depth int) int {
	var more bool
	n, length := 0, p.typ.Type.Len()
	for i, more = enter(src, i, '[', ']'); more; i, more = advance(src, i, ']') {
		if n == length {
			return declined
		}
		i = p.elem.decode(src, i, unsafe.Add(v, uintptr(n)*p.elem.size), depth)
		n++
	}
	return i
}

func (p *Plan) decodeMap(src []byte, i int, v unsafe.Pointer, depth int) int {
	m := p.typ.Value(v)
	m.Set(reflect.MakeMap(p.typ.Type))
	c := p.cursors.Open(m)
	var more bool
	for i, more = enter(src, i, '{', '}'); more; i, more = advance(src, i, '}') {
		if i = skipSpace(src, i); at(src, i) != '"' {
			return declined
		}
		i = p.elem.decode(src, expect(src, p.key.decode(src, i, c.Key, depth), ':'), c.Elem, depth)
		c.Store()
	}
	p.cursors.Close(c)
	return i
}
