package registry

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/weirstream/weir/internal/data/fields"
)

// A readabilityCheck finds a field whose Go type can decode no value of the types that a schema allows for it, apart from null. Every
// other mismatch depends on the value, and is an error of its record. The map holds the pairs that have been visited.
type readabilityCheck map[readabilityPair]error

type readabilityPair struct {
	t      reflect.Type
	schema *jsonschema.Schema
}

func (c readabilityCheck) check(t reflect.Type, schema *jsonschema.Schema, path string) error {
	if t = concrete(t); t == nil || schema == nil || hasJSONUnmarshaler(t) || t == reflect.TypeFor[json.Number]() {
		return nil
	}
	pair := readabilityPair{t, schema}
	if err, visited := c[pair]; visited {
		return err
	}
	c[pair] = nil // for a recursive type
	err := cmp.Or(c.checkType(t, schema, path), c.checkMembers(t, schema, path),
		c.checkAlternatives(t, schema.OneOf, path), c.checkAlternatives(t, schema.AnyOf, path))
	for _, part := range append(slices.Clip(schema.AllOf), schema.Ref) {
		err = cmp.Or(err, c.check(t, part, path))
	}
	c[pair] = err
	return err
}

// valueTypes returns the types other than null to which a schema restricts its values, and whether it does.
func valueTypes(schema *jsonschema.Schema) (types []string, restricted bool) {
	if schema.Types == nil {
		return nil, false
	}
	return slices.DeleteFunc(schema.Types.ToStrings(), func(name string) bool { return name == "null" }), true
}

func (c readabilityCheck) checkType(t reflect.Type, schema *jsonschema.Schema, path string) error {
	var decodes []string
	switch kind := t.Kind(); {
	case implements(t, reflect.TypeFor[encoding.TextUnmarshaler]()):
		decodes = []string{"string"}
	case kind == reflect.Bool:
		decodes = []string{"boolean"}
	case kind >= reflect.Int && kind <= reflect.Float64:
		decodes = []string{"integer", "number"}
	case kind == reflect.String:
		decodes = []string{"string"}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		decodes = []string{"string", "array"}
	case kind == reflect.Slice || kind == reflect.Array:
		decodes = []string{"array"}
	default:
		decodes = []string{"object"}
	}
	types, _ := valueTypes(schema)
	if len(types) == 0 || slices.ContainsFunc(types, func(name string) bool { return slices.Contains(decodes, name) }) {
		return nil
	}
	return fieldErrorf(path, "the schema has the type %v, which %v cannot decode; change the type of the field", types, t)
}

// checkAlternatives fails if all alternatives other than null do.
func (c readabilityCheck) checkAlternatives(t reflect.Type, alternatives []*jsonschema.Schema, path string) (first error) {
	for _, alternative := range alternatives {
		if types, restricted := valueTypes(followRefs(alternative)); restricted && len(types) == 0 {
			continue
		}
		err := c.check(t, alternative, path)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

func (c readabilityCheck) checkMembers(t reflect.Type, schema *jsonschema.Schema, path string) (err error) {
	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return c.check(t.Elem(), itemsOf(schema), path)
	case reflect.Map:
		values, _ := schema.AdditionalProperties.(*jsonschema.Schema)
		return c.check(t.Elem(), values, path)
	case reflect.Struct:
		written := fields.JSON(t).Written
		for _, name := range slices.Sorted(maps.Keys(schema.Properties)) {
			i := jsonFieldFor(written, name)
			// A property with the exact name takes precedence, and the option "string" changes the JSON type.
			if i >= 0 && (written[i].Encoded == name || schema.Properties[written[i].Encoded] == nil) && !written[i].Has("string") {
				err = cmp.Or(err, c.check(written[i].Type, schema.Properties[name], joinPath(path, name)))
			}
		}
	}
	return err
}
