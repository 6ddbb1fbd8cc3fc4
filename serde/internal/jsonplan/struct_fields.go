package jsonplan

import (
	"cmp"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/serde/internal/access"
)

type field struct {
	prefix string // ,"name":
	key    key    // "name":
	offset uintptr
	plan   *Plan
	name   string // ASCII, and unique within the struct regardless of case

	omitEmpty, omitZero bool
	hasIsZero           bool
}

// A key is a text that the input is expected to contain. Its first 16 bytes are compared as two words, which avoids a call.
type key struct {
	words, masks [2]uint64
	text         string
}

func newKey(text string) key {
	var head, mask [16]byte
	for i := range copy(head[:], text) {
		mask[i] = 0xff
	}
	return key{[2]uint64{word(head[:]), word(head[8:])}, [2]uint64{word(mask[:]), word(mask[8:])}, text}
}

// buildStruct fills in the fields of p, or makes p delegate.
func (b builder) buildStruct(p *Plan) {
	if !b.addFields(p, p.typ.Type, 0) || len(p.fields) > access.MaxFields {
		p.op, p.fields = opDelegate, nil
		return
	}
	for i, f := range p.fields {
		for len(p.byLength) <= len(f.name) {
			p.byLength = append(p.byLength, nil)
		}
		p.byLength[len(f.name)] = append(p.byLength[len(f.name)], i)
	}
}

// addFields adds the fields of t, which is the type of p or is embedded in it at offset. It returns false if the struct needs the
// rarer rules of encoding/json: embedded pointers, shadowed or unusual names, or other options.
func (b builder) addFields(p *Plan, t reflect.Type, offset uintptr) bool {
	for sf := range t.Fields() {
		tag := sf.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-" || !sf.IsExported() && !sf.Anonymous:
		case sf.Anonymous && name == "":
			if tag != "" || opOf(sf.Type) != opStruct || !b.addFields(p, sf.Type, offset+sf.Offset) {
				return false
			}
		default:
			f := field{name: cmp.Or(name, sf.Name), offset: offset + sf.Offset, plan: b.build(sf.Type)}
			f.prefix = `,"` + f.name + `":`
			f.key = newKey(f.prefix[1:])
			if !sf.IsExported() || !isPlainName(f.name) || p.findFolded([]byte(f.name)) >= 0 || !f.setOptions(tag) {
				return false
			}
			p.fields = append(p.fields, f)
		}
	}
	return true
}

func isPlainName(name string) bool { return isPlain(name) && !strings.ContainsAny(name, "'`") }

func (f *field) setOptions(tag string) bool {
	t := f.plan.typ.Type
	for _, option := range strings.Split(tag, ",")[1:] {
		switch option {
		case "omitempty":
			f.omitEmpty = true
		case "omitzero":
			zeroer := reflect.TypeFor[access.Zeroer]()
			f.omitZero, f.hasIsZero = true, t.Implements(zeroer) || reflect.PointerTo(t).Implements(zeroer)
			if t.Kind() == reflect.Interface {
				return false
			}
		case "string":
			if f.plan = quoted(t); f.plan == nil || f.plan.op == opString {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// isOmitted reports whether the field at v is left out of the encoding.
func (f *field) isOmitted(v unsafe.Pointer) bool {
	switch t := &f.plan.typ; {
	case f.omitEmpty && t.IsEmpty(v):
		return true
	case f.hasIsZero:
		return t.CallIsZero(v)
	default:
		return f.omitZero && t.Value(v).IsZero()
	}
}

// findASCII returns the index of the field with an ASCII name, ignoring case, or -1.
func (p *Plan) findASCII(name []byte) int {
	if len(name) == 0 || len(name) >= len(p.byLength) {
		return -1
	}
	for _, i := range p.byLength[len(name)] {
		candidate := p.fields[i].name
		if candidate[0]|0x20 == name[0]|0x20 && (candidate == string(name) || strings.EqualFold(candidate, string(name))) {
			return i
		}
	}
	return -1
}

// findFolded is findASCII for any name. Some other characters, such as the Kelvin sign, fold to ASCII letters.
func (p *Plan) findFolded(name []byte) int {
	text := string(name)
	for i := range p.fields {
		if strings.EqualFold(p.fields[i].name, text) {
			return i
		}
	}
	return -1
}
