package registry

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

// laxNames accepts any name. Registries do not validate namespaces, and names play no part in the binary encoding.
var laxNames = avro.WithLaxNames(func(string) error { return nil })

// parseAvro parses a schema with its references. Like the registries, it tolerates invalid attributes that do not affect
// the binary encoding, such as a null default for a string.
func parseAvro(w resolvedSchema) (*avro.Schema, error) {
	if w.Type != sr.TypeAvro {
		return nil, wrongTypef("schema type is %v, not AVRO", w.Type)
	}
	var texts []string
	for _, ref := range w.refs {
		if !slices.Contains(texts, ref.schema) {
			texts = append(texts, ref.schema)
		}
	}
	texts = append(texts, w.Schema.Schema)
	schema, err := parseAvroTexts(texts)
	if err == nil {
		return schema, nil
	}
	if schema := parseWithoutInvalidAttributes(texts); schema != nil {
		return schema, nil
	}
	return nil, err
}

// parseAvroTexts parses schemas in dependency order and returns the last.
func parseAvroTexts(texts []string) (schema *avro.Schema, err error) {
	var types avro.SchemaCache
	for i, text := range texts {
		if schema, err = types.Parse(text, laxNames); err != nil && i < len(texts)-1 {
			return nil, fmt.Errorf("referenced schema %s: %w", recordName(sr.Schema{Schema: text}), err)
		}
	}
	return schema, err
}

// An avroAttribute is an attribute of a schema document that the binary encoding does not depend on.
type avroAttribute struct {
	object map[string]any
	key    string
	value  any
}

// invalidPrefix marks a logical type that the Avro library rejects.
const invalidPrefix = "invalid "

func (a avroAttribute) remove() {
	if a.key == "logicalType" {
		a.object[a.key] = fmt.Sprint(invalidPrefix, a.value) // stays visible, so that the number is not read in a guessed unit
		return
	}
	delete(a.object, a.key)
}

// maxRepairParses bounds the search for invalid attributes.
const maxRepairParses = 2000

// parseWithoutInvalidAttributes removes all optional attributes and restores the valid ones by bisection. It returns nil
// if the schema is invalid for another reason.
func parseWithoutInvalidAttributes(texts []string) *avro.Schema {
	documents := make([]any, len(texts))
	var all []avroAttribute
	for i, text := range texts {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		if d.Decode(&documents[i]) != nil {
			return nil
		}
		all = appendAttributes(all, documents[i])
	}
	var best *avro.Schema
	parses := 0
	parse := func() bool {
		parses++
		repaired := make([]string, len(documents))
		for i, document := range documents {
			text, _ := json.Marshal(document) // decoded JSON can be encoded
			repaired[i] = string(text)
		}
		schema, err := parseAvroTexts(repaired)
		if err == nil {
			best = schema
		}
		return err == nil
	}
	for _, a := range all {
		a.remove()
	}
	if !parse() {
		return nil
	}
	for pending := [][]avroAttribute{all}; len(pending) > 0; pending = pending[1:] {
		if parses > maxRepairParses {
			return nil
		}
		group := pending[0]
		for _, a := range group {
			a.object[a.key] = a.value
		}
		if parse() {
			continue
		}
		for _, a := range group {
			a.remove()
		}
		if half := len(group) / 2; half > 0 {
			pending = append(pending, group[:half], group[half:])
		}
	}
	return best
}

func appendAttributes(all []avroAttribute, schema any) []avroAttribute {
	switch s := schema.(type) {
	case []any:
		for _, element := range s {
			all = appendAttributes(all, element)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(s)) {
			switch key {
			case "default", "doc", "order", "aliases", "logicalType":
				all = append(all, avroAttribute{s, key, s[key]})
			case "type", "fields", "items", "values":
				all = appendAttributes(all, s[key])
			}
		}
	}
	return all
}
