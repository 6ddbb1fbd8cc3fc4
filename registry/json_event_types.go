package registry

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/sr"
)

// An eventBranch is an alternative of a top-level oneOf or anyOf, with which one subject describes several event types.
type eventBranch struct {
	name   string
	schema *jsonschema.Schema
	own    bool // the branch describes the serde's type
}

// typeFilter returns a function that rejects the values of other event types, or nil if there can be none. It fails if the
// schema describes only others.
func (f *jsonFormat[T]) typeFilter(schema *jsonschema.Schema, check typeCheck) (func(value any) error, error) {
	names := f.namesFor(check)
	title, root := titleOf(schema), followRefs(schema)
	branches := eventBranches(root)
	for i := range branches {
		branches[i].own = check.match(sr.TypeJSON, names, branches[i].name) == sameName
	}
	isRoot := len(names) == 0 && !check.strict || title != "" && check.match(sr.TypeJSON, names, title) == sameName
	if isRoot || !slices.ContainsFunc(branches, func(b eventBranch) bool { return b.own }) {
		if !isRoot && len(names) > 0 && len(branches) > 1 && len(root.Properties) == 0 {
			return nil, wrongRecord(branches[0].name, names)
		}
		return nil, f.checkTitle(title, check)
	}
	return func(value any) error {
		own, other := false, ""
		for _, b := range branches {
			switch {
			case b.schema.Validate(value) != nil:
			case b.own:
				own = true
			default:
				other = b.name
			}
		}
		switch {
		case own && other != "":
			return wrongTypef("the record matches both %q and %q in its schema's anyOf, so its type is unknown", names[0], other)
		case !own:
			return wrongRecord(other, names)
		}
		return nil
	}, nil
}

// eventBranches returns the named alternatives of a schema.
func eventBranches(schema *jsonschema.Schema) (branches []eventBranch) {
	for _, b := range slices.Concat(schema.OneOf, schema.AnyOf) {
		name := titleOf(b)
		if name == "" && b.Ref != nil { // as in "#/definitions/Paid" and "Paid.schema.json"
			name = path.Base(strings.TrimSuffix(b.Ref.Location, "#"))
			name = strings.TrimSuffix(strings.TrimSuffix(name, ".json"), ".schema")
		}
		if name != "" {
			branches = append(branches, eventBranch{name: name, schema: b})
		}
	}
	return branches
}

// maxRefChain bounds the search through $ref, which may form a cycle.
const maxRefChain = 32

func titleOf(schema *jsonschema.Schema) string {
	for i := 0; schema.Title == "" && schema.Ref != nil && i < maxRefChain; i++ {
		schema = schema.Ref
	}
	return schema.Title
}

func followRefs(schema *jsonschema.Schema) *jsonschema.Schema {
	for i := 0; schema.Ref != nil && len(schema.Properties) == 0 && i < maxRefChain; i++ {
		schema = schema.Ref
	}
	return schema
}

// isSingleJSONType reports whether a schema's text is an object without alternatives, so that its title names all values.
func isSingleJSONType(text string) bool {
	var root map[string]any
	return json.Unmarshal([]byte(text), &root) == nil && root["oneOf"] == nil && root["anyOf"] == nil && root["$ref"] == nil
}
