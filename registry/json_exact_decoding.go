package registry

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/weirstream/weir/internal/data/fields"
)

// alignJSON returns the text from which encoding/json decodes the validated value into t, or an error if t cannot represent
// the value. The text is src unless encoding/json would read that differently from the schema, which may be nil.
func alignJSON(src []byte, value any, t reflect.Type, schema *jsonschema.Schema) ([]byte, error) {
	var a jsonAligner
	value, err := a.align(value, t, appendApplicable(nil, schema))
	if err != nil || !a.changed {
		return src, err
	}
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	err = e.Encode(value)
	return text.Bytes(), err
}

type jsonAligner struct {
	path    []string
	changed bool
}

func (a *jsonAligner) field() string { return strings.Join(a.path, ".") }

// align checks a value against the Go type t and returns its replacement. schemas are those that describe the value.
func (a *jsonAligner) align(value any, t reflect.Type, schemas []*jsonschema.Schema) (_ any, err error) {
	if value == nil {
		if !acceptsJSONNull(t) {
			err = nullError(a.field(), t, "omitempty")
		}
		return nil, err
	}
	if t = concrete(t); t == nil || hasJSONUnmarshaler(t) {
		return value, nil
	}
	switch v := value.(type) {
	case json.Number:
		return a.alignNumber(v, t)
	case []any:
		if isKind(t, reflect.Slice, reflect.Array) {
			var items []*jsonschema.Schema
			for _, s := range schemas {
				items = appendApplicable(items, itemsOf(s))
			}
			for i := 0; i < len(v) && err == nil; i++ {
				v[i], err = a.align(v[i], t.Elem(), items)
			}
		}
	case map[string]any:
		if t.Kind() == reflect.Struct {
			return v, a.alignStruct(v, t, schemas)
		}
		if t.Kind() == reflect.Map {
			for name := range v {
				if err := a.alignMember(v, name, strconv.Quote(name), t.Elem(), schemas); err != nil {
					return nil, err
				}
			}
		}
	}
	return value, err
}

// acceptsJSONNull reports whether t can be nil, or has methods that may read or write null.
func acceptsJSONNull(t reflect.Type) bool {
	return canBeNil(t) || t != reflect.TypeFor[time.Time]() && (hasJSONUnmarshaler(t) ||
		implements(t, reflect.TypeFor[json.Marshaler]()) || implements(t, reflect.TypeFor[jsonv2.MarshalerTo]()))
}

// Every float holds an integer of exactFloatDigits digits.
const exactFloatDigits = 7

func (a *jsonAligner) alignNumber(n json.Number, t reflect.Type) (any, error) {
	plain := !strings.ContainsAny(string(n), ".eE")
	switch {
	case !plain && t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr: // JSON Schema counts 1.0 and 1e3 as integers
		if exact, ok := new(big.Rat).SetString(string(n)); ok && exact.IsInt() {
			a.changed = true
			return json.Number(exact.Num().String()), nil
		}
	case plain && len(n) > exactFloatDigits && isKind(t, reflect.Float32, reflect.Float64):
		exact, _ := new(big.Rat).SetString(string(n))
		f, err := strconv.ParseFloat(string(n), t.Bits())
		if err != nil || new(big.Rat).SetFloat64(f).Cmp(exact) != 0 && !printsAs(f, t.Bits(), exact) {
			return nil, fieldErrorf(a.field(), "%v cannot hold the integer %.50s exactly; use int64 or json.Number", t, n)
		}
	}
	return n, nil
}

// alignStruct leaves at most one property for each field. encoding/json matches names without case and keeps the last
// match, so a property that was not validated could otherwise replace one that was.
func (a *jsonAligner) alignStruct(object map[string]any, t reflect.Type, schemas []*jsonschema.Schema) error {
	written := fields.JSON(t).Written
	sources := make([][]string, len(written))
	for name := range object {
		i := jsonFieldFor(written, name)
		if i < 0 {
			continue
		}
		declared := otherSpellings(schemas, written, name, i)
		switch {
		case slices.ContainsFunc(declared, func(p jsonProperty) bool { _, ok := object[p.name]; return ok }):
			delete(object, name)
			a.changed = true
		case declared != nil && !slices.ContainsFunc(declared, func(p jsonProperty) bool { return p.schema.Validate(object[name]) == nil }):
			return fieldErrorf(a.field(), "the property %q would be read in place of %q, but violates its schema", name, declared[0].name)
		default:
			sources[i] = append(sources[i], name)
		}
	}
	for i, names := range sources {
		f := &written[i]
		if len(names) > 1 && !slices.Contains(names, f.Encoded) {
			slices.Sort(names)
			return fieldErrorf(a.field(), "the properties %q and %q both match %v.%s; tag the field with the exact name",
				names[0], names[1], t, f.Name)
		}
		for _, name := range names {
			switch {
			case len(names) > 1 && name != f.Encoded:
				delete(object, name)
				a.changed = true
			case object[name] == nil && (f.Has("omitempty") || f.Has("omitzero")): // zero stands for no value
			default:
				if err := a.alignMember(object, name, name, f.Type, schemas); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// alignMember calls the member label in errors. The key of a map is data, so its label has the quotes by which logs recognize that.
func (a *jsonAligner) alignMember(object map[string]any, name, label string, t reflect.Type, schemas []*jsonschema.Schema) (err error) {
	var members []*jsonschema.Schema
	switch object[name].(type) {
	case map[string]any, []any:
		for _, s := range schemas {
			member := s.Properties[name]
			if member == nil {
				member, _ = s.AdditionalProperties.(*jsonschema.Schema)
			}
			members = appendApplicable(members, member)
		}
	}
	a.path = append(a.path, label)
	object[name], err = a.align(object[name], t, members)
	a.path = a.path[:len(a.path)-1]
	return err
}

// jsonFieldFor returns the index of the field into which encoding/json decodes a property, or -1.
func jsonFieldFor(written []fields.Field, name string) int {
	folded := -1
	for i := range written {
		if written[i].Encoded == name {
			return i
		}
		if folded < 0 && strings.EqualFold(written[i].Encoded, name) {
			folded = i
		}
	}
	return folded
}

type jsonProperty struct {
	name   string
	schema *jsonschema.Schema
}

// otherSpellings returns the properties that the schemas declare for a field, unless name is among them.
func otherSpellings(schemas []*jsonschema.Schema, written []fields.Field, name string, field int) (declared []jsonProperty) {
	if slices.ContainsFunc(schemas, func(s *jsonschema.Schema) bool { return s.Properties[name] != nil }) {
		return nil
	}
	for _, s := range schemas {
		for other, schema := range s.Properties {
			if strings.EqualFold(other, name) && jsonFieldFor(written, other) == field {
				declared = append(declared, jsonProperty{other, schema})
			}
		}
	}
	return declared
}

// appendApplicable appends s and the subschemas that may describe the same value.
func appendApplicable(all []*jsonschema.Schema, s *jsonschema.Schema) []*jsonschema.Schema {
	if s == nil || slices.Contains(all, s) {
		return all
	}
	all = append(all, s)
	for _, group := range [][]*jsonschema.Schema{{s.Ref, s.Then, s.Else}, s.AllOf, s.AnyOf, s.OneOf} {
		for _, sub := range group {
			all = appendApplicable(all, sub)
		}
	}
	return all
}
