package serde

import (
	"encoding"
	"fmt"
	"reflect"
	"runtime"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

var timeType = reflect.TypeFor[time.Time]()

// methodOf looks up one method of a type. Each implementation passes a constant name to MethodByName, because a
// variable name would disable the linker's dead method elimination for the whole program.
type methodOf func(reflect.Type) (reflect.Method, bool)

// codecPair is a pair of custom encoding and decoding methods that msgpack recognizes.
type codecPair struct {
	name     string
	enc, dec reflect.Type
	methods  [2]methodOf
}

// codecPairs are the pairs that msgpack honours, in its order of precedence.
var codecPairs = [...]codecPair{
	{
		"EncodeMsgpack and DecodeMsgpack", reflect.TypeFor[msgpack.CustomEncoder](), reflect.TypeFor[msgpack.CustomDecoder](),
		[2]methodOf{
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("EncodeMsgpack") },
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("DecodeMsgpack") },
		},
	},
	{
		"MarshalMsgpack and UnmarshalMsgpack", reflect.TypeFor[msgpack.Marshaler](), reflect.TypeFor[msgpack.Unmarshaler](),
		[2]methodOf{
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalMsgpack") },
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalMsgpack") },
		},
	},
	{
		"MarshalBinary and UnmarshalBinary", reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler](),
		[2]methodOf{
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalBinary") },
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalBinary") },
		},
	},
	{
		"MarshalText and UnmarshalText", reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
		[2]methodOf{
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalText") },
			func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalText") },
		},
	},
}

func marshalMsgOf(t reflect.Type) (reflect.Method, bool)   { return t.MethodByName("MarshalMsg") }
func unmarshalMsgOf(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalMsg") }

// codecUse describes which methods msgpack uses for a type other than a pointer, an interface or time.Time.
type codecUse struct {
	enc, dec int  // indexes into codecPairs, or -1
	byPtr    bool // the encoder needs the value's address
	mixed    bool // msgpack picks different methods for T and *T
}

// isCustom reports whether msgpack uses the type's own encoding or decoding methods.
func (u codecUse) isCustom() bool { return u.enc >= 0 || u.dec >= 0 }

// codecOf returns the methods that msgpack uses for t. Methods of t take precedence over those of *t.
func codecOf(t reflect.Type) codecUse {
	use := codecUse{enc: -1, dec: -1}
	for i := len(codecPairs) - 1; i >= 0; i-- {
		if reflect.PointerTo(t).Implements(codecPairs[i].enc) {
			use.enc, use.byPtr = i, true
		}
		if reflect.PointerTo(t).Implements(codecPairs[i].dec) {
			use.dec = i
		}
	}
	ptr := use
	for i := len(codecPairs) - 1; i >= 0; i-- {
		if t.Implements(codecPairs[i].enc) {
			use.enc, use.byPtr = i, false
		}
		if t.Implements(codecPairs[i].dec) {
			use.dec = i
		}
	}
	use.mixed = use.enc != ptr.enc || use.dec != ptr.dec
	return use
}

// problem explains why the custom methods would not round-trip a value of type t, or returns "".
func (u codecUse) problem(t reflect.Type) string {
	if u.enc != u.dec {
		return fmt.Sprintf("msgpack would encode the type %s but decode it %s", codecName(u.enc, 0), codecName(u.dec, 1))
	}
	pair := codecPairs[u.enc]
	if u.mixed {
		return fmt.Sprintf("the type has %s, but *%v has other methods that msgpack prefers, so it may be encoded in two ways", pair.name, t)
	}
	if promoted(t, pair.methods[0]) || promoted(t, pair.methods[1]) {
		return fmt.Sprintf("the type inherits %s from an embedded field, so its other fields would be lost; give the field a name", pair.name)
	}
	return ""
}

func codecName(pair, half int) string {
	if pair < 0 {
		return "by its fields or kind"
	}
	names := [...][2]string{
		{"by EncodeMsgpack", "by DecodeMsgpack"}, {"by MarshalMsgpack", "by UnmarshalMsgpack"},
		{"by MarshalBinary", "by UnmarshalBinary"}, {"by MarshalText", "by UnmarshalText"},
	}
	return names[pair][half]
}

// promoted reports whether struct type t inherits the method from an embedded field and has other fields, which that
// method would not encode.
func promoted(t reflect.Type, method methodOf) bool {
	if t.Kind() != reflect.Struct || !embedsBesideOthers(t) {
		return false
	}
	m, ok := method(t)
	if !ok {
		m, ok = method(reflect.PointerTo(t))
	}
	if !ok {
		return false
	}
	// Reflection does not distinguish promoted methods, but their compiler-generated wrappers have no source file.
	fn := runtime.FuncForPC(m.Func.Pointer())
	if fn == nil {
		return false
	}
	file, _ := fn.FileLine(fn.Entry())
	return file == "<autogenerated>"
}

func embedsBesideOthers(t reflect.Type) bool {
	embeds, sized := false, 0
	for i := range t.NumField() {
		f := t.Field(i)
		embeds = embeds || f.Anonymous
		if f.Type.Size() > 0 {
			sized++
		}
	}
	return embeds && sized > 1
}
