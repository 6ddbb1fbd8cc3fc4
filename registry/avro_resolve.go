package registry

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"
)

// An avroResolver derives the reader schema for one writer schema. Avro's schema resolution ignores logical types, so it
// would read microseconds as milliseconds. The derived schema has the reader's fields and defaults, but the writer's
// logical types; where the Go type holds a bare number, it has a conversion that fails unless it is exact.
type avroResolver struct {
	options []avro.SchemaOpt      // the conversions
	records map[resolution]string // names of the derived records
	copied  map[*avroType]bool    // named types of the reader that the derived schema defines
	names   int                   // number of generated names
	adapted bool                  // the derived schema decodes differently from the reader's
}

type resolution struct {
	writer, reader *avroType
	target         reflect.Type
}

// resolveAvro returns a schema that decodes data of writer into the Go type target, as reader describes it. The caller
// has compared the names of the root records.
func resolveAvro(writer, reader *avro.Schema, target reflect.Type) (*avro.Schema, error) {
	a := &avroResolver{options: []avro.SchemaOpt{laxNames}, records: map[resolution]string{}, copied: map[*avroType]bool{}}
	w, r := typeGraph(writer), typeGraph(reader)
	derive := a.derive
	if w.kind == "record" && r.kind == "record" {
		derive = a.record
	}
	root, err := derive(w, r, concrete(target), "")
	if err != nil {
		return nil, err
	}
	if !a.adapted {
		if resolved, err := avro.Resolve(writer, reader); err == nil { // equal schemas take the library's fast path
			return resolved, nil
		}
	}
	derived, err := root.Schema(a.options...)
	if err != nil {
		return nil, err
	}
	return avro.Resolve(writer, derived)
}

func (a *avroResolver) derive(w, r *avroType, t reflect.Type, path string) (avro.SchemaNode, error) {
	switch {
	case w.kind == "union":
		return a.union(w, r, t, path)
	case r.kind == "union":
		branch := branchFor(w, r)
		if branch == nil {
			return avro.SchemaNode{}, fieldErrorf(path, "the writer's type %v matches no branch of the union%s", w, remedyFor(w))
		}
		return a.derive(w, branch, t, path)
	case w.kind == "record" && r.kind == "record" && r.accepts(w):
		return a.record(w, r, t, path)
	case w.kind == r.kind && w.element != nil:
		element, err := a.derive(w.element, r.element, elementOf(t), path)
		return container(w.kind, element), err
	case w.isNull() && !r.isNull():
		return avro.SchemaNode{}, fieldErrorf(path, "the writer's type allows null, but %v does not; use a pointer or a union with null", r)
	case !sameType(w, r) && !sameMeaning(w, r) && !promotes(w, r) && !converts(w, r):
		return avro.SchemaNode{}, fieldErrorf(path, "the writer's type %v cannot be read as %v%s", w, r, remedyFor(w))
	}
	return a.leaf(w, r, t, path)
}

func (a *avroResolver) record(w, r *avroType, t reflect.Type, path string) (avro.SchemaNode, error) {
	if name, ok := a.records[resolution{w, r, t}]; ok {
		return avro.SchemaNode{Type: name}, nil
	}
	out := avro.SchemaNode{Type: "record", Name: a.newName(), Aliases: []string{w.name}, Fields: []avro.SchemaField{}}
	a.records[resolution{w, r, t}] = out.Name
	typeOf := fieldTypes(t)
	for _, f := range r.fields {
		target, mapped := typeOf(f.Name)
		from := w.fieldFor(f)
		switch {
		case !mapped:
		case from != nil:
			derived, err := a.derive(from.of, f.of, target, joinPath(path, f.Name))
			if err != nil {
				return out, err
			}
			out.Fields = append(out.Fields, avro.SchemaField{Name: f.Name, Aliases: f.Aliases, Type: derived})
		case f.HasDefault:
			out.Fields = append(out.Fields, a.copyField(f))
		default:
			return out, fieldErrorf(joinPath(path, f.Name), "the writer's schema lacks the field, and it has no default")
		}
	}
	return out, nil
}

func (a *avroResolver) union(w, r *avroType, t reflect.Type, path string) (avro.SchemaNode, error) {
	out := avro.SchemaNode{Type: "union", Branches: []avro.SchemaNode{}}
	for _, branch := range w.branches {
		derived, err := a.derive(branch, r, t, path)
		if err != nil {
			return out, err
		}
		// Several branches may be promoted to one type, which a union can list only once.
		i := slices.IndexFunc(out.Branches, func(b avro.SchemaNode) bool {
			return derived.Name == "" && (b.Name == derived.Type || b.Name == "" && b.Type == derived.Type)
		})
		switch {
		case i < 0:
			out.Branches = append(out.Branches, derived)
		case out.Branches[i].Name == "" && out.Branches[i].LogicalType != derived.LogicalType:
			return out, fieldErrorf(path, "the writer's union has %s values with and without a logical type", derived.Type)
		}
	}
	return out, nil
}

// branchFor returns the branch of the reader's union that reads the writer's type w, or nil.
func branchFor(w, union *avroType) *avroType {
	sameName := func(w, r *avroType) bool { return w.kind == r.kind && w.name == r.name }
	for _, matches := range []func(w, r *avroType) bool{sameName, sameType, sameMeaning, promotes, converts} {
		for _, r := range union.branches {
			if matches(w, r) {
				return r
			}
		}
	}
	return nil
}

func sameType(w, r *avroType) bool { return w.kind == r.kind && (w.name == "" || r.accepts(w)) }

var promotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"}, "string": {"bytes"}, "bytes": {"string"},
}

func promotes(w, r *avroType) bool { return slices.Contains(promotions[w.kind], r.kind) }

// converts reports whether Weir reads w as r beyond Avro's promotions, because a schema inferred from a Go string or float
// cannot declare an enum or a decimal.
func converts(w, r *avroType) bool {
	if r.logical != "" {
		return false
	}
	return w.kind == "enum" && r.kind == "string" || w.meaning() == decimalNumber && (r.kind == "string" || floatTypes[r.kind] != nil)
}

// remedyFor returns the end of an error message about a type of the writer that cannot be read.
func remedyFor(w *avroType) string {
	switch {
	case w.kind == "enum":
		return "; use string, or supply a schema with this enum in registry.Schema"
	case w.meaning() == decimalNumber:
		return "; use string, a type with UnmarshalText, or *big.Rat with a decimal(precision,scale) tag"
	}
	return ""
}

// copyType returns a type of the reader unchanged.
func (a *avroResolver) copyType(r *avroType) avro.SchemaNode {
	if a.copied[r] {
		return avro.SchemaNode{Type: r.name}
	}
	a.copied[r] = r.name != ""
	if r.element != nil {
		return container(r.kind, a.copyType(r.element))
	}
	out := r.leaf()
	for _, f := range r.fields {
		out.Fields = append(out.Fields, a.copyField(f))
	}
	for _, branch := range r.branches {
		out.Branches = append(out.Branches, a.copyType(branch))
	}
	return out
}

func (a *avroResolver) copyField(f avroField) avro.SchemaField {
	return avro.SchemaField{Name: f.Name, Type: a.copyType(f.of), Default: f.Default, HasDefault: f.HasDefault}
}

// newName returns a name for a derived type. One type of the reader may have several derived types.
func (a *avroResolver) newName() string {
	a.names++
	return fmt.Sprint("weir_derived_", a.names)
}

func container(kind string, element avro.SchemaNode) avro.SchemaNode {
	if kind == "array" {
		return avro.SchemaNode{Type: kind, Items: &element}
	}
	return avro.SchemaNode{Type: kind, Values: &element}
}

func joinPath(path, field string) string {
	if path == "" {
		return field
	}
	return path + "." + field
}

// fieldErrorf returns an error about the field at path, which is empty for the whole value.
func fieldErrorf(path, format string, args ...any) error {
	if path == "" {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("field %s: %w", path, fmt.Errorf(format, args...))
}
