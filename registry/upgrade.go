package registry

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"

	infer "github.com/google/jsonschema-go/jsonschema"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/weirstream/weir/serde"
)

// legacyJSONSchema returns the schema that existing subjects may hold for t, or "". It follows the Go types rather than
// their encoding, so values violate it if they contain a UUID, a []byte or a nil map, for example.
func legacyJSONSchema(t reflect.Type) string {
	schema, err := infer.ForType(t, nil)
	if err != nil {
		return ""
	}
	schema.Title = t.Name()
	text, _ := json.Marshal(schema) // empty on failure
	return string(text)
}

// correctLegacySchema returns the writer's schema with the parts that equal the legacy schema replaced by the inferred one,
// so that records written under a legacy schema can be read. It returns nil if there are no such parts.
func correctLegacySchema(w resolvedSchema, legacy, inferred string) *jsonschema.Schema {
	var documents [3]any
	for i, text := range []string{w.Schema.Schema, legacy, inferred} {
		if json.Unmarshal([]byte(text), &documents[i]) != nil {
			return nil
		}
	}
	corrected, changed := replaceLegacy(documents[0], documents[1], documents[2])
	if !changed {
		return nil
	}
	text, _ := json.Marshal(corrected) // decoded JSON can be encoded
	w.Schema.Schema = string(text)
	schema, _ := compileJSON(w) // nil on failure
	return schema
}

func replaceLegacy(writer, legacy, inferred any) (_ any, changed bool) {
	if legacy == nil || reflect.DeepEqual(legacy, inferred) {
		return writer, false
	}
	if inferred != nil && reflect.DeepEqual(writer, legacy) {
		return inferred, true
	}
	// The writer's version of the type may have other fields.
	object, _ := writer.(map[string]any)
	from, _ := legacy.(map[string]any)
	to, _ := inferred.(map[string]any)
	for key, member := range object {
		if replaced, ok := replaceLegacy(member, from[key], to[key]); ok {
			object[key], changed = replaced, true
		}
	}
	return writer, changed
}

// chooseSchema returns own, or the legacy schema if the subject has that and cannot move to own: because the registry
// rejects it, or because a new schema ID would move keys to other partitions. A serde writes one schema ID, so the choice
// applies to all its topics; the dry run at startup visits them all before any schema is registered.
func (s *registered[T]) chooseSchema(ctx context.Context, f format[T], u serde.Use, own resolvedSchema) (resolvedSchema, error) {
	j, ok := f.(*jsonFormat[T])
	if !ok || j.explicit != nil || j.legacy == "" {
		return own, nil
	}
	legacy, subject := own, s.subjectFor(u)
	legacy.Schema.Schema = j.legacy
	if s.useLegacy.Load() {
		return legacy, nil
	}
	if _, err := s.r.client.LookupSchema(ctx, subject, own.Schema); !notFound(err) {
		return own, classifyStartupError(err)
	}
	if _, err := s.r.client.LookupSchema(ctx, subject, legacy.Schema); notFound(err) {
		return own, nil
	} else if err != nil {
		return own, classifyStartupError(err)
	}
	if !u.Key && !s.r.readOnly {
		// A registry that refuses the check, for lack of permission, would also refuse the registration.
		answer, err := s.r.checkCompatibility(ctx, subject, own.Schema)
		if err = classifyStartupError(err); answer.Is || isTransient(err) {
			return own, err
		}
	}
	s.useLegacy.Store(true)
	slog.Warn("the subject's JSON Schema describes some fields incorrectly, so consumers that validate may reject records; "+
		"register the corrected schema, if necessary with compatibility level NONE (for keys, this changes their partitions)",
		"subject", subject, "corrected", own.Schema.Schema)
	return legacy, nil
}
