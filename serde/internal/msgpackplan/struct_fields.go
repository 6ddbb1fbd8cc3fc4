package msgpackplan

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/serde/internal/access"
)

type field struct {
	key    string // the encoded name
	offset uintptr
	plan   *Plan

	omitEmpty, hasIsZero bool
}

// reservedName marks aliases and the names of embedded structs. The library decodes them, and plans decline them.
const reservedName = -1

func (b *builder) buildStruct(p *Plan) {
	p.byName, p.asArray = map[string]int{}, b.StructsAsArrays
	if !b.addFields(p, p.typ.Type, 0) || len(p.fields) > access.MaxFields {
		b.unsupported = true
	}
}

// addFields adds the fields of t, which is the type of p or is embedded in it at offset. It returns false if the struct needs the
// rarer rules of the library: embedded pointers, shadowed or unusual names, or other options.
func (b *builder) addFields(p *Plan, t reflect.Type, offset uintptr) bool {
	omitAll := false
	for sf := range t.Fields() {
		tag := strings.Split(sf.Tag.Get("msgpack"), ",")
		name, options := cmp.Or(tag[0], sf.Name), tag[1:]
		switch {
		case !isPlainName(tag[0]) || !p.reserveAliases(options):
			return false
		case name == "-":
		case sf.Name == "_msgpack":
			omitAll = slices.Contains(options, "omitempty")
			p.asArray = p.asArray || t == p.typ.Type && (slices.Contains(options, "as_array") || slices.Contains(options, "asArray"))
		case sf.Anonymous && !slices.Contains(options, "noinline"):
			if b.build(sf.Type).op != opStruct || !b.addFields(p, sf.Type, offset+sf.Offset) || !p.claim(name, reservedName) {
				return false
			}
		case sf.IsExported():
			f := field{key: string(appendString(nil, name)), offset: offset + sf.Offset, plan: b.build(sf.Type)}
			f.omitEmpty = omitAll || slices.Contains(options, "omitempty")
			f.hasIsZero = sf.Type.Implements(reflect.TypeFor[access.Zeroer]())
			if !p.claim(name, len(p.fields)) || f.omitEmpty && !f.canOmit() {
				return false
			}
			p.fields, p.omits = append(p.fields, f), p.omits || f.omitEmpty
		case sf.Anonymous:
			return false
		}
	}
	return true
}

// isPlainName reports whether the library's tag parser takes name literally.
func isPlainName(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`:'"\()`, r) })
}

// reserveAliases returns false if an option is unknown or an alias is taken.
func (p *Plan) reserveAliases(options []string) bool {
	for _, option := range options {
		if alias, ok := strings.CutPrefix(option, "alias:"); ok {
			if !isPlainName(alias) || !p.claim(alias, reservedName) {
				return false
			}
		} else if !slices.Contains([]string{"omitempty", "inline", "noinline", "as_array", "asArray"}, option) {
			return false
		}
	}
	return true
}

func (p *Plan) claim(name string, index int) bool {
	_, taken := p.byName[name]
	p.byName[name] = index
	return !taken
}

// canOmit reports whether isOmitted covers the field's type.
func (f *field) canOmit() bool {
	switch kind := f.plan.typ.Type.Kind(); {
	case f.hasIsZero:
		return kind != reflect.Slice && kind != reflect.Map
	case kind == reflect.Struct:
		return f.plan.op == opStruct
	}
	return true
}

// isOmitted reports whether the field is left out of the struct at v.
func (f *field) isOmitted(v unsafe.Pointer) bool {
	switch v = unsafe.Add(v, f.offset); {
	case !f.omitEmpty:
		return false
	case f.hasIsZero:
		return f.plan.typ.CallIsZero(v)
	case f.plan.op == opStruct:
		return f.plan.countWritten(v) == 0
	}
	return f.plan.typ.IsEmpty(v)
}

// countWritten returns the number of fields of the struct at v that are not omitted.
func (p *Plan) countWritten(v unsafe.Pointer) (n int) {
	for i := range p.fields {
		if !p.fields[i].isOmitted(v) {
			n++
		}
	}
	return n
}
