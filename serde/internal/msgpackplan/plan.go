// Package msgpackplan encodes and decodes MessagePack by a plan that is built once per Go type.
//
// vmihailenco/msgpack, with the checks of package serde, defines the behavior. A plan either produces exactly the same result or
// declines, and its caller then runs the library, which also reports every error. Plans decline invalid input and whatever is
// rare: repeated fields, aliases, conversions between kinds and deep nesting.
//
// A type has no plan if it contains an interface, a registered codec or an EncodeMsgpack method. That code receives the library's
// encoder, and can change how the rest of the value is written.
package msgpackplan

import (
	"encoding"
	"reflect"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/serde/internal/access"
)

// maxDepth is the nesting depth beyond which a plan declines. It is far below the limit of package serde.
const maxDepth = 500

// Options select the encoding. Every plan decodes all of them.
type Options struct {
	StructsAsArrays bool
	// SortMaps sorts the entries of all maps by their bytes. Otherwise map[string]string and map[string]bool are sorted by key,
	// and other maps are unordered.
	SortMaps bool
}

type op uint8

const (
	opUnsupported op = iota
	opString
	opInt
	opUint
	opBool
	opFloat32
	opFloat64
	opBytes
	opByteArray
	opTime
	opMsgpackMethods
	opBinaryMethods
	opTextMethods
	opPointer
	opSlice
	opArray
	opMap
	opStruct
)

type mapOrder uint8

const (
	unordered mapOrder = iota
	byKey
	byBytes
)

// A Plan encodes and decodes one type. It is safe for concurrent use.
type Plan struct {
	op        op
	size      uintptr
	typ       access.Type
	key, elem *Plan
	empty     reflect.Value   // opSlice: empty, but not nil
	cursors   *access.Cursors // opMap
	order     mapOrder        // opMap

	// opStruct:
	fields         []field
	byName         map[string]int // index of a field, or reservedName
	asArray, omits bool
}

type planKey struct {
	typ reflect.Type
	Options
}

var plans sync.Map // planKey to *Plan; bounded by the types of the program

// For returns the plan for t, or nil if it has none. Codecs must have been registered with the library before the first call.
func For(t reflect.Type, options Options) *Plan {
	key := planKey{t, options}
	cached, ok := plans.Load(key)
	if !ok {
		b := builder{Options: options, built: map[reflect.Type]*Plan{}}
		p := b.build(t)
		if b.unsupported {
			p = nil
		}
		cached, _ = plans.LoadOrStore(key, p)
	}
	return cached.(*Plan)
}

// Append appends the encoding of the variable at v to dst. It returns nil if it declines.
func (p *Plan) Append(dst []byte, v unsafe.Pointer) []byte { return p.encode(dst, v, 0) }

// Decode decodes all of src into the variable at v, which must be zero. If it declines, it returns false and leaves a partial value.
// It allocates at most one slice element or map entry for each byte of src.
func (p *Plan) Decode(src []byte, v unsafe.Pointer) (ok bool) {
	defer func() { ok = recover() == nil && ok }() // an unmarshal method may panic
	r := reader{src: src, budget: len(src)}
	return p.decode(&r, v, 0) && r.off == len(src)
}

type builder struct {
	Options
	built       map[reflect.Type]*Plan
	unsupported bool
}

func (b *builder) build(t reflect.Type) *Plan {
	if p := b.built[t]; p != nil {
		return p
	}
	p := &Plan{op: opOf(t), size: t.Size(), typ: access.TypeOf(t)}
	b.built[t] = p
	switch p.op {
	case opUnsupported:
		b.unsupported = true
	case opPointer, opArray:
		p.elem = b.build(t.Elem())
	case opSlice:
		p.elem, p.empty = b.build(t.Elem()), reflect.MakeSlice(t, 0, 0)
	case opMap:
		p.key, p.elem, p.cursors, p.order = b.build(t.Key()), b.build(t.Elem()), access.NewCursors(t), b.orderOf(t)
	case opStruct:
		b.buildStruct(p)
	}
	b.unsupported = b.unsupported || isRegistered(p)
	return p
}

func (b *builder) orderOf(t reflect.Type) mapOrder {
	switch text := reflect.TypeFor[string](); {
	case b.SortMaps:
		return byBytes
	case t.Key() == text && (t.Elem() == text || t.Elem() == reflect.TypeFor[bool]()):
		return byKey
	}
	return unordered
}

var timeType = reflect.TypeFor[time.Time]()

func opOf(t reflect.Type) op {
	if t == timeType {
		return opTime
	}
	if pair := firstPair(reflect.PointerTo(t)); pair >= 0 {
		return methodOp(t, pair)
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
	case reflect.Float32:
		return opFloat32
	case reflect.Float64:
		return opFloat64
	case reflect.Pointer:
		return opPointer
	case reflect.Struct:
		return opStruct
	case reflect.Slice:
		return sequenceOp(t.Elem(), opSlice, opBytes)
	case reflect.Array:
		return sequenceOp(t.Elem(), opArray, opByteArray)
	case reflect.Map:
		if !access.Contains(t.Key(), isUnstableKey) && !access.Contains(t.Key(), needsAddress) && !access.Contains(t.Elem(), needsAddress) {
			return opMap
		}
	}
	return opUnsupported
}

func sequenceOp(elem reflect.Type, list, binary op) op {
	switch {
	case elem == reflect.TypeFor[byte]():
		return binary
	case elem.Kind() == reflect.Uint8:
		return opUnsupported
	}
	return list
}

type methodPair struct {
	op                 op
	marshal, unmarshal reflect.Type
}

// methodPairs are in the library's order of precedence.
var methodPairs = []methodPair{
	{opUnsupported, reflect.TypeFor[msgpack.CustomEncoder](), reflect.TypeFor[msgpack.CustomDecoder]()},
	{opMsgpackMethods, reflect.TypeFor[msgpack.Marshaler](), reflect.TypeFor[msgpack.Unmarshaler]()},
	{opBinaryMethods, reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler]()},
	{opTextMethods, reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler]()},
}

// firstPair returns the index of the first pair of which t has a method, or -1.
func firstPair(t reflect.Type) int {
	return slices.IndexFunc(methodPairs, func(m methodPair) bool { return t.Implements(m.marshal) || t.Implements(m.unmarshal) })
}

// methodOp supports a type for which the library uses the same pair in both directions, with or without a pointer.
func methodOp(t reflect.Type, pair int) op {
	ptr, m, byValue := reflect.PointerTo(t), methodPairs[pair], firstPair(t)
	switch {
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Map || t.Kind() == reflect.Func || t.Kind() == reflect.Chan,
		!ptr.Implements(m.marshal) || !ptr.Implements(m.unmarshal),
		byValue >= 0 && byValue != pair,
		slices.ContainsFunc(methodPairs, func(m methodPair) bool { return t.Implements(m.unmarshal) }):
		return opUnsupported
	}
	return m.op
}

// needsAddress reports whether t has marshal methods only on its pointer, which the library cannot call inside a map.
func needsAddress(t reflect.Type) bool {
	return firstPair(reflect.PointerTo(t)) >= 0 && firstPair(t) < 0
}

// isUnstableKey reports whether a key of type t differs from the original after decoding.
func isUnstableKey(t reflect.Type) bool { return t == timeType || t.Kind() == reflect.Pointer }
