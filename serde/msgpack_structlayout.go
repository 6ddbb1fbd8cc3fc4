package serde

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// layout lists the fields of a struct as msgpack encodes them, with embedded structs inlined.
type layout struct {
	fields         []layoutField
	asArray        bool // a _msgpack field requests array encoding
	findings       []finding
	duplicateNames bool              // two fields have the same encoded name
	names          map[string]string // field path by encoded name
}

type layoutField struct {
	name      string // encoded name
	path      string // relative to the struct, with a leading dot
	typ       reflect.Type
	omitEmpty bool
}

// layoutOf mirrors msgpack's getFields and notes which fields it would lose.
func layoutOf(t reflect.Type) *layout { return layoutWithin(t, nil) }

// layoutWithin is layoutOf for a struct that is embedded in others.
func layoutWithin(t reflect.Type, outer []reflect.Type) *layout {
	l := &layout{names: map[string]string{}}
	outer = append(outer, t)
	omitAll := false
	for i := range t.NumField() {
		f := t.Field(i)
		tag := parseTag(f.Tag.Get("msgpack"))
		path := "." + f.Name
		if f.Name == "_msgpack" {
			l.asArray = tag.has("as_array") || tag.has("asArray")
			omitAll = tag.has("omitempty")
		}
		if f.Name == "_msgpack" || f.Name == "_" || f.Type.Size() == 0 && f.PkgPath != "" {
			continue
		}
		switch {
		case tag.name == "-":
			l.reportLoss(path, `the field has the tag "-" and is not encoded`)
		case f.PkgPath != "" && !f.Anonymous:
			l.reportLoss(path, "the field is unexported and is not encoded")
		case tag.has("intern"):
			l.findings = append(l.findings, finding{path, "interned strings are not supported, because each record is decoded independently", true})
		default:
			l.add(f, tag, omitAll || tag.has("omitempty"), outer)
		}
	}
	return l
}

func (l *layout) reportLoss(path, reason string) {
	l.findings = append(l.findings, finding{path: path, reason: reason})
}

// add adds a field that msgpack writes, or the fields of an embedded struct in its place.
func (l *layout) add(f reflect.StructField, tag fieldTag, omitEmpty bool, outer []reflect.Type) {
	name, path := tag.name, "."+f.Name
	if name == "" {
		name = f.Name
	}
	if f.Anonymous && !tag.has("noinline") && l.inline(f, tag, outer) {
		l.claimName(name, path)
		return
	}
	if f.PkgPath != "" {
		l.reportLoss(path, "msgpack cannot set an embedded field of an unexported type")
		return
	}
	l.claimName(name, path)
	if alias := tag.value("alias"); alias != "" {
		l.claimName(alias, path)
	}
	l.fields = append(l.fields, layoutField{name, path, f.Type, omitEmpty})
}

// inline adds the fields of an embedded struct as if they were the outer struct's, and reports whether msgpack does so.
func (l *layout) inline(f reflect.StructField, tag fieldTag, outer []reflect.Type) bool {
	path, t := "."+f.Name, f.Type
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t == timeType || codecOf(t).isCustom() {
		return false
	}
	if slices.Contains(outer, t) {
		l.findings = append(l.findings, finding{path, "the type embeds itself, which makes msgpack recurse infinitely", true})
		return true
	}
	inner := layoutWithin(t, outer)
	for _, in := range inner.fields {
		if _, shadowed := l.names[in.name]; shadowed && !tag.has("inline") {
			return false
		}
	}
	if t != f.Type {
		l.reportLoss(path, "a nil embedded pointer decodes as non-nil; embed the struct or give the field a name")
	}
	for _, in := range inner.findings {
		l.findings = append(l.findings, finding{path + in.path, in.reason, in.fatal})
	}
	l.duplicateNames = l.duplicateNames || inner.duplicateNames
	for _, in := range inner.fields {
		l.claimName(in.name, path+in.path)
		l.fields = append(l.fields, layoutField{in.name, path + in.path, in.typ, in.omitEmpty})
	}
	return true
}

// claimName assigns an encoded name to the field at path. It reports duplicates, because msgpack silently loses the
// earlier field.
func (l *layout) claimName(name, path string) {
	if other, taken := l.names[name]; taken {
		l.duplicateNames = true
		l.reportLoss(path, fmt.Sprintf("this field and %s are both encoded under the name %q", strings.TrimPrefix(other, "."), name))
	}
	l.names[name] = path
}

// A fieldTag is a msgpack struct tag: a name and options, some with a value.
type fieldTag struct {
	name    string
	options []string
}

func parseTag(tag string) fieldTag {
	parts := strings.Split(tag, ",")
	return fieldTag{parts[0], parts[1:]}
}

func (t fieldTag) has(option string) bool { return slices.Contains(t.options, option) }

// value returns what follows "option:" in the tag, or "".
func (t fieldTag) value(option string) string {
	for _, o := range t.options {
		if v, ok := strings.CutPrefix(o, option+":"); ok {
			return v
		}
	}
	return ""
}
