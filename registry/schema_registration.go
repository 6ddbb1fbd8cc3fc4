package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// Prepare implements serde.Preparer. For an output topic, it ensures that the schema is registered. For an input topic,
// it checks that values of the subject's latest schema can be decoded into T.
func (s *registered[T]) Prepare(ctx context.Context, u serde.Use) error {
	schema, record, err := s.format.own()
	if err != nil {
		return fmt.Errorf("registry: no valid schema for Go type %v in topic %s: %w", reflect.TypeFor[T](), u.Topic, err)
	}
	subject := s.subject(u, record)
	if !u.Write {
		err = s.checkReadable(ctx, subject)
	} else {
		err = s.register(ctx, subject, schema, u.Dry)
	}
	if err != nil {
		return fmt.Errorf("registry: topic %s, subject %s, %v: %w", u.Topic, subject, reflect.TypeFor[T](), err)
	}
	return nil
}

// checkReadable checks T against the subject's latest version only, because records of older versions may have expired.
func (s *registered[T]) checkReadable(ctx context.Context, subject string) error {
	latest, err := s.r.client.SchemaByVersion(ctx, subject, -1)
	switch {
	case notFound(err):
		return nil // no schema is registered yet
	case err != nil:
		return classifyStartupError(err)
	}
	w := resolvedSchema{Schema: latest.Schema}
	if err := s.r.resolveReferences(ctx, &w, latest.References, map[sr.SchemaReference]bool{}); err != nil {
		return classifyStartupError(err)
	}
	if _, err := s.format.reader(w); err != nil {
		return fmt.Errorf("the Go type cannot decode values of the latest schema, version %d: %w", latest.Version, err)
	}
	return nil
}

// register looks up or registers a schema and its references, and stores its ID for encoding.
func (s *registered[T]) register(ctx context.Context, subject string, own resolvedSchema, dry bool) error {
	var known []sr.SchemaReference
	of := func(names []string) []sr.SchemaReference {
		return slices.DeleteFunc(slices.Clone(known), func(r sr.SchemaReference) bool { return !slices.Contains(names, r.Name) })
	}
	for i, ref := range own.refs {
		schema := sr.Schema{Type: own.Type, Schema: ref.schema, References: of(ref.imports)}
		found, err := s.lookupOrRegister(ctx, ref.name, resolvedSchema{Schema: schema, refs: own.refs[:i]}, dry)
		if err != nil {
			return fmt.Errorf("referenced subject %s: %w", ref.name, err)
		}
		if found.ID == 0 {
			return nil // dry run: a schema cannot be checked before its references are registered
		}
		known = append(known, sr.SchemaReference{Name: ref.name, Subject: ref.name, Version: found.Version})
	}
	own.References = of(own.imports)
	found, err := s.lookupOrRegister(ctx, subject, own, dry)
	if err != nil || found.ID == 0 {
		return err
	}
	return s.setHeader(found.ID)
}

// lookupOrRegister returns the subject's entry for a schema, registering it if necessary. In a dry run, it returns a
// zero entry instead of registering.
func (s *registered[T]) lookupOrRegister(
	ctx context.Context, subject string, own resolvedSchema, dry bool,
) (found sr.SubjectSchema, err error) {
	found, err = s.r.client.LookupSchema(ctx, subject, own.Schema)
	isNew := codeOf(err) == sr.ErrSubjectNotFound.Code
	if err != nil && !notFound(err) {
		return found, classifyStartupError(err)
	}
	if err := s.r.ensureLevel(ctx, subject, isNew, dry || s.r.readOnly); err != nil {
		return found, err
	}
	if err == nil {
		return found, nil
	}
	if !isNew {
		if err := s.checkCompatible(ctx, subject, own); err != nil {
			return found, err
		}
	}
	switch {
	case s.r.readOnly:
		return found, errors.New("the schema is not registered and auto-registration is disabled (Register(false)); register it first")
	case dry:
		return sr.SubjectSchema{}, nil
	}
	_, err = s.r.client.RegisterSchema(ctx, subject, own.Schema, -1, -1)
	if codeOf(err) == sr.ErrIncompatibleSchema.Code {
		return found, s.incompatibilityError(ctx, subject, own, []string{err.Error()}) // another version was registered since the check
	}
	if err == nil {
		found, err = s.r.client.LookupSchema(ctx, subject, own.Schema)
	}
	if notFound(err) {
		err = serde.Temporary(err) // a registry follower may lag behind the leader
	}
	return found, classifyStartupError(err)
}

// setHeader stores the wire format header for a schema ID.
func (s *registered[T]) setHeader(id int) error {
	var confluent sr.ConfluentHeader
	header, err := confluent.AppendEncode(nil, id, s.format.index())
	if err != nil {
		return err
	}
	if !s.header.CompareAndSwap(nil, &header) && string(*s.header.Load()) != string(header) {
		return fmt.Errorf("the registry assigned schema ID %d, but this serde already uses a different ID for another topic; "+
			"use a separate serde for each topic", id)
	}
	return nil
}

// ensureLevel sets the configured compatibility level on a new subject, or verifies it on an existing one.
func (r *Registry) ensureLevel(ctx context.Context, subject string, isNew, dry bool) error {
	if r.level == 0 {
		return nil
	}
	level, err := r.levelOf(ctx, subject)
	switch {
	case err != nil:
		return classifyStartupError(err)
	case level == r.level, isNew && dry:
		return nil
	case !isNew:
		return fmt.Errorf("the subject has compatibility level %v, but the application requires %v; change the level in the "+
			"registry or the Compatibility option", level, r.level)
	}
	if err := r.client.SetCompatibility(ctx, sr.SetCompatibility{Level: r.level}, subject)[0].Err; err != nil {
		return classifyStartupError(fmt.Errorf("cannot set the compatibility level: %w", err))
	}
	return nil
}

// levelOf returns the subject's compatibility level, defaulting to the global one.
func (r *Registry) levelOf(ctx context.Context, subject string) (sr.CompatibilityLevel, error) {
	is := r.client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0]
	if codeOf(is.Err) == sr.ErrSubjectLevelCompatibilityNotConfigured.Code { // older registries ignore defaultToGlobal
		is = r.client.Compatibility(ctx)[0]
	}
	return is.Level, is.Err
}

// allVersions selects all versions that the subject's compatibility level covers.
const allVersions = -2

// checkCompatible asks the registry whether it would accept the schema.
func (s *registered[T]) checkCompatible(ctx context.Context, subject string, own resolvedSchema) error {
	answer, err := s.r.client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, allVersions, own.Schema)
	switch {
	case err != nil:
		return classifyStartupError(err)
	case answer.Is:
		return nil
	}
	return s.incompatibilityError(ctx, subject, own, answer.Messages)
}

// incompatibilityError explains a rejected schema. It names the field if possible, and otherwise quotes the registry's
// messages.
func (s *registered[T]) incompatibilityError(ctx context.Context, subject string, own resolvedSchema, messages []string) error {
	level, err := s.r.levelOf(ctx, subject)
	if err != nil {
		return classifyStartupError(err)
	}
	found, err := s.firstConflict(ctx, subject, own, level)
	if err != nil {
		return classifyStartupError(err)
	}
	if found == nil {
		found = errors.New(shorten(strings.Join(messages, "; ")))
	}
	return fmt.Errorf("the schema is incompatible with earlier versions at level %v: %w; make the type compatible, for example "+
		"by giving new fields a default", level, found)
}

// firstConflict compares a schema with the versions that the level covers, newest first.
func (s *registered[T]) firstConflict(
	ctx context.Context, subject string, own resolvedSchema, level sr.CompatibilityLevel,
) (conflict, err error) {
	versions, err := s.r.client.SubjectVersions(ctx, subject)
	if err != nil {
		return nil, err
	}
	rule := rules[level]
	for i := len(versions) - 1; i >= 0 && (rule.all || i == len(versions)-1); i-- {
		old, err := s.r.client.SchemaByVersion(ctx, subject, versions[i])
		if err != nil {
			return nil, err
		}
		before := resolvedSchema{Schema: old.Schema}
		if err := s.r.resolveReferences(ctx, &before, old.References, map[sr.SchemaReference]bool{}); err != nil {
			return nil, err
		}
		if rule.backward {
			if err := s.format.conflict(before, own); err != nil {
				return fmt.Errorf("consumers with the new schema could not read values of version %d: %w", versions[i], err), nil
			}
		}
		if rule.forward {
			if err := s.format.conflict(own, before); err != nil {
				return fmt.Errorf("consumers with version %d could not read values of the new schema: %w", versions[i], err), nil
			}
		}
	}
	return nil, nil
}

// rule lists the checks that a compatibility level requires.
type rule struct {
	backward bool // the new schema can read old data
	forward  bool // old schemas can read new data
	all      bool // transitive: check all versions
}

var rules = map[sr.CompatibilityLevel]rule{
	sr.CompatNone:               {},
	sr.CompatBackward:           {backward: true},
	sr.CompatBackwardTransitive: {backward: true, all: true},
	sr.CompatForward:            {forward: true},
	sr.CompatForwardTransitive:  {forward: true, all: true},
	sr.CompatFull:               {backward: true, forward: true},
	sr.CompatFullTransitive:     {backward: true, forward: true, all: true},
}

// shorten truncates a registry message, which may contain entire schemas.
func shorten(text string) string {
	const most = 1000
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + " ..."
}
