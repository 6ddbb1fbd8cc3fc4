// Package jsonplan encodes and decodes JSON by a plan that is built once per Go type.
//
// encoding/json defines the behavior. A plan either produces exactly the same result or declines, and its caller then runs
// encoding/json, which also reports every error. Plans decline invalid input and whatever is rare and subtle: repeated fields,
// invalid UTF-8 and deep nesting. Parts of a type that have no plan, such as interfaces, are delegated to encoding/json.
package jsonplan

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/serde/internal/access"
)

// maxDepth is the nesting depth beyond which a plan declines. It is far below the limit of encoding/json.
const maxDepth = 500

type op uint8

const (
	opDelegate op = iota
	opString
	opInt
	opUint
	opQuotedInt // map keys, and fields with the string option
	opQuotedUint
	opBool
	opFloat
	opBytes
	opTime
	opJSONMethods
	opTextMethods
	opPointer
	opSlice
	opArray
	opMap
	opStruct
)

// A Plan encodes and decodes one type. It is safe for concurrent use.
type Plan struct {
	op        op
	size      uintptr
	typ       access.Type
	key, elem *Plan
	empty     reflect.Value   // opSlice: empty, but not nil
	cursors   *access.Cursors // opMap
	fields    []field         // opStruct
	byLength  [][]int         // opStruct: indexes of fields by the length of their name
}

var plans sync.Map // reflect.Type to *Plan; bounded by the types of the program

// For returns the plan for t, or nil if all of t would be delegated.
func For(t reflect.Type) *Plan {
	cached, ok := plans.Load(t)
	if !ok {
		cached, _ = plans.LoadOrStore(t, builder{}.build(t))
	}
	if p := cached.(*Plan); p.op != opDelegate {
		return p
	}
	return nil
}

// Append appends the encoding of the variable at v to dst. It returns nil if it declines.
func (p *Plan) Append(dst []byte, v unsafe.Pointer) []byte { return p.encode(dst, v, 0) }

// Decode decodes all of src into the variable at v, which must be zero. If it declines, it returns false and leaves a partial value.
func (p *Plan) Decode(src []byte, v unsafe.Pointer) (ok bool) {
	defer func() { ok = recover() == nil && ok }() // an unmarshal method may panic
	end := p.decode(src, 0, v, 0)
	return end != declined && skipSpace(src, end) == len(src)
}

// A builder holds the plans built so far, so that recursive types terminate.
type builder map[reflect.Type]*Plan

func (b builder) build(t reflect.Type) *Plan {
	if p := b[t]; p != nil {
		return p
	}
	p := &Plan{op: opOf(t), size: t.Size(), typ: access.TypeOf(t)}
	b[t] = p
	switch p.op {
	case opPointer, opArray:
		p.elem = b.build(t.Elem())
	case opSlice:
		p.elem, p.empty = b.build(t.Elem()), reflect.MakeSlice(t, 0, 0)
	case opMap:
		p.key, p.elem, p.cursors = quoted(t.Key()), b.build(t.Elem()), access.NewCursors(t)
	case opStruct:
		b.buildStruct(p)
	}
	return p
}

// quoted returns the plan for a string or an integer that is written as a JSON string, or nil for other types.
func quoted(t reflect.Type) *Plan {
	p := &Plan{size: t.Size(), typ: access.TypeOf(t)}
	switch opOf(t) {
	case opString:
		p.op = opString
	case opInt:
		p.op = opQuotedInt
	case opUint:
		p.op = opQuotedUint
	default:
		return nil
	}
	return p
}

func opOf(t reflect.Type) op {
	if t == reflect.TypeFor[time.Time]() {
		return opTime
	}
	if hasMethods(t) {
		return methodOp(reflect.PointerTo(t))
	}
	switch t.Kind() {
	case reflect.String:
		return opString
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return opInt
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return opUint
	case reflect.Bool:
		return opBool
	case reflect.Float32, reflect.Float64:
		return opFloat
	case reflect.Pointer:
		return opPointer
	case reflect.Struct:
		return opStruct
	case reflect.Array:
		return opArray
	case reflect.Slice:
		if t.Elem() == reflect.TypeFor[byte]() {
			return opBytes
		}
		if t.Elem().Kind() != reflect.Uint8 {
			return opSlice
		}
	case reflect.Map:
		if quoted(t.Key()) != nil && !access.Contains(t.Elem(), needsAddress) {
			return opMap
		}
	}
	return opDelegate
}

var (
	marshalerTo     = reflect.TypeFor[jsonv2.MarshalerTo]()
	marshaler       = reflect.TypeFor[json.Marshaler]()
	textAppender    = reflect.TypeFor[encoding.TextAppender]()
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	unmarshalerFrom = reflect.TypeFor[jsonv2.UnmarshalerFrom]()
	unmarshaler     = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()

	marshalers   = []reflect.Type{marshalerTo, marshaler, textAppender, textMarshaler}
	unmarshalers = []reflect.Type{unmarshalerFrom, unmarshaler, textUnmarshaler}
)

func hasMethods(t reflect.Type) bool {
	ptr := reflect.PointerTo(t)
	return slices.ContainsFunc(marshalers, ptr.Implements) || slices.ContainsFunc(unmarshalers, ptr.Implements)
}

// methodOp selects the methods that encoding/json prefers. Only matching pairs are called directly.
func methodOp(ptr reflect.Type) op {
	switch {
	case ptr.Implements(marshalerTo) || ptr.Implements(unmarshalerFrom) || ptr.Implements(marshaler) != ptr.Implements(unmarshaler):
		return opDelegate
	case ptr.Implements(marshaler):
		return opJSONMethods
	case ptr.Implements(textMarshaler) && ptr.Implements(textUnmarshaler):
		return opTextMethods
	}
	return opDelegate
}

// needsAddress reports whether t has a marshal method only on its pointer. encoding/json ignores such methods in map values.
func needsAddress(t reflect.Type) bool {
	return slices.ContainsFunc(marshalers, func(m reflect.Type) bool { return reflect.PointerTo(t).Implements(m) && !t.Implements(m) })
}
