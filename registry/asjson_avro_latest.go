package registry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// latestRecords holds the record types of a subject's latest Avro schema. A SQL table has no schema of its own, so it reads older records
// as a consumer with that schema would: a field that they lack has its default, or the value of one of its aliases.
type latestRecords []*avroType

func (all *latestRecords) add(t *avroType) {
	if t == nil || slices.Contains(*all, t) {
		return
	}
	if t.kind == "record" {
		*all = append(*all, t)
	}
	all.add(t.element)
	for _, branch := range t.branches {
		all.add(branch)
	}
	for _, f := range t.fields {
		all.add(f.of)
	}
}

// An addedField is a field of the latest schema that a writer's record lacks.
type addedField struct {
	avroField
	from string // the writer's field that is one of its aliases; if empty, it has a default
}

// addedTo returns the fields that the latest schema can supply for the record type w.
func (all latestRecords) addedTo(w *avroType) (added []addedField) {
	i := slices.IndexFunc(all, func(r *avroType) bool { return r.name == w.name })
	if i < 0 {
		i = slices.IndexFunc(all, func(r *avroType) bool { return r.accepts(w) })
	}
	if i < 0 {
		return nil
	}
	for _, f := range all[i].fields {
		switch old := w.fieldFor(f); {
		case slices.ContainsFunc(w.fields, func(own avroField) bool { return strings.EqualFold(own.Name, f.Name) }): // a column matches both
		case old != nil:
			added = append(added, addedField{f, old.Name})
		case f.HasDefault:
			added = append(added, addedField{avroField: f})
		}
	}
	return added
}

// avroDefault returns a converter that consumes nothing, and writes the default of a field as if the record had it.
func avroDefault(f avroField) converter {
	copier := avroResolver{copied: map[*avroType]bool{}}
	node := avro.SchemaNode{Type: "record", Name: copier.newName(), Fields: []avro.SchemaField{copier.copyField(f)}}
	text, err := func() ([]byte, error) {
		schema, err := node.Schema()
		if err != nil {
			return nil, err
		}
		payload, err := schema.Encode(map[string]any{})
		if err != nil {
			return nil, err
		}
		return newAvroConverters(nil).of(f.of).decode(payload)
	}()
	if err != nil {
		err = fmt.Errorf("cannot read the default of field %s in the latest schema: %w", f.Name, err)
		return func(c *conversion) { c.failf("%w", err) }
	}
	return constantJSON(string(text))
}

// alsoAs repeats the value of a field under a second name, so that a column can have either.
func alsoAs(name string, convert converter) converter {
	label := "," + quoteName(name) + ":"
	return func(c *conversion) {
		start := len(c.out)
		convert(c)
		end := len(c.out)
		c.write(label)
		c.out = append(c.out, c.out[start:end]...)
	}
}
