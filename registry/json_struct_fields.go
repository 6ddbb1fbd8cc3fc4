package registry

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// A jsonField is a field of a Go struct as encoding/json maps it.
type jsonField struct {
	reflect.StructField
	name       string
	tagged     bool
	options    []string
	viaPointer bool // promoted through an embedded pointer, and omitted if that is nil
}

func (f jsonField) has(option string) bool { return slices.Contains(f.options, option) }

// jsonFields lists the fields that encoding/json writes for a struct type, in order. open reports whether an embedded map
// adds further properties.
func jsonFields(t reflect.Type) (fields []jsonField, open bool) {
	var all []jsonField
	var visit func(t reflect.Type, parent jsonField, outer []reflect.Type)
	visit = func(t reflect.Type, parent jsonField, outer []reflect.Type) {
		for i := range t.NumField() {
			f := parseJSONField(t.Field(i))
			f.Index, f.viaPointer = append(slices.Clone(parent.Index), i), parent.viaPointer
			inner := f.Type
			if inner.Kind() == reflect.Pointer && inner.Name() == "" {
				inner = inner.Elem()
			}
			isStruct := inner.Kind() == reflect.Struct
			embed := !f.tagged && (f.Anonymous && isStruct || f.has("embed"))
			switch {
			case f.Tag.Get("json") == "-", !f.IsExported() && !(f.Anonymous && isStruct):
			case embed && isStruct:
				if f.viaPointer = f.viaPointer || inner != f.Type; !slices.Contains(outer, inner) {
					visit(inner, f, append(outer, inner))
				}
			case embed && (inner.Kind() == reflect.Map || inner == reflect.TypeFor[json.RawMessage]()):
				open = true
			default:
				all = append(all, f)
			}
		}
	}
	visit(t, jsonField{}, []reflect.Type{t})
	for i, f := range all {
		// Of several fields with one name, the shallowest wins, and then a tagged one. A tie hides them all.
		hidden := false
		for j, other := range all {
			rank := cmp.Or(cmp.Compare(len(other.Index), len(f.Index)), trueFirst(other.tagged, f.tagged))
			hidden = hidden || i != j && other.name == f.name && rank <= 0
		}
		if !hidden {
			fields = append(fields, f)
		}
	}
	return fields, open
}

func parseJSONField(field reflect.StructField) jsonField {
	parts := strings.Split(field.Tag.Get("json"), ",")
	f := jsonField{StructField: field, name: parts[0], tagged: parts[0] != "", options: parts[1:]}
	if strings.ContainsAny(f.name, "\\'\"`") {
		f.name, f.tagged = malformedTagName(field.Tag)
	}
	if !f.tagged {
		f.name = field.Name
	}
	return f
}

// malformedTagName asks encoding/json which name it takes from a tag with reserved characters.
func malformedTagName(tag reflect.StructTag) (name string, tagged bool) {
	const untagged = "Untagged"
	probe := reflect.New(reflect.StructOf([]reflect.StructField{{Name: untagged, Type: reflect.TypeFor[int](), Tag: tag}})).Elem()
	probe.Field(0).SetInt(1)
	var object map[string]any
	if text, err := json.Marshal(probe.Interface()); err == nil && json.Unmarshal(text, &object) == nil {
		for name := range object {
			return name, name != untagged
		}
	}
	return "", false
}
