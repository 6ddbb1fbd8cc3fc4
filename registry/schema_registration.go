package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// Prepare implements serde.Preparer. For an output topic, it ensures that the schema is registered. For an input topic,
// it checks that values of the subject's latest schema can be decoded into T.
func (s *registered[T]) Prepare(ctx context.Context, u serde.Use) error {
	subject := s.subjectFor(u)
	f, err := s.resolvedFormat(ctx)
	if err == nil {
		if _, _, err := f.own(); err != nil {
			return fmt.Errorf("registry: no valid schema for Go type %v in topic %s: %w", reflect.TypeFor[T](), u.Topic, err)
		}
		if err = f.mismatch(u.Write); err != nil {
			err = fmt.Errorf("the Go type does not match the text of the Schema option: %w", err)
		} else if u.Write {
			err = s.register(ctx, f, u)
		} else {
			err = s.checkReadable(ctx, f, subject, "the Go type")
		}
	}
	if err != nil {
		return typeError(fmt.Sprintf("topic %s, subject %s", u.Topic, subject), ",", reflect.TypeFor[T](), err)
	}
	return nil
}

func (s *registered[T]) subjectFor(u serde.Use) string { return s.subject(u, s.record) }

// checkReadable checks T against the subject's latest version only, because records of older versions may have expired.
// reader names the reading side in errors.
func (s *registered[T]) checkReadable(ctx context.Context, f format[T], subject, reader string) error {
	s.mu.Lock()
	if !slices.Contains(s.sources, subject) {
		s.sources = append(s.sources, subject)
	}
	s.mu.Unlock()
	w, version, err := s.r.version(ctx, subject, -1)
	switch {
	case notFound(err):
		return nil // no schema is registered yet
	case err != nil:
		return classifyStartupError(err)
	}
	check := s.typeCheck(ctx, []string{subject}, w)
	check.latest = true
	if _, err := f.reader(w, check); err != nil {
		return fmt.Errorf("%s cannot decode values of the latest schema, version %d: %w", reader, version, err)
	}
	return nil
}

// register looks up or registers the serde's schema, and stores its ID for encoding.
func (s *registered[T]) register(ctx context.Context, f format[T], u serde.Use) error {
	own, _, _ := f.own()
	own, err := s.chooseSchema(ctx, f, u, own)
	if err != nil {
		return err
	}
	if own.Type == sr.TypeProtobuf {
		if done, err := s.registerImports(ctx, &own, u.Dry); !done {
			return err
		}
	}
	found, err := s.lookupOrRegister(ctx, s.subjectFor(u), own, u.Dry)
	if err != nil || found.ID == 0 {
		return err
	}
	return s.setEncoder(f, found.ID)
}

// registerImports looks up or registers the files that a Protobuf schema imports, and sets its references.
func (s *registered[T]) registerImports(ctx context.Context, own *resolvedSchema, dry bool) (done bool, err error) {
	var known []sr.SchemaReference
	of := func(names []string) []sr.SchemaReference {
		return slices.DeleteFunc(slices.Clone(known), func(r sr.SchemaReference) bool { return !slices.Contains(names, r.Name) })
	}
	for i, ref := range own.refs {
		schema := sr.Schema{Type: own.Type, Schema: ref.schema, References: of(ref.imports)}
		found, err := s.lookupOrRegister(ctx, ref.name, resolvedSchema{Schema: schema, refs: own.refs[:i]}, dry)
		if err != nil {
			return false, fmt.Errorf("referenced subject %s: %w", ref.name, err)
		}
		if found.ID == 0 {
			return false, nil // dry run: a schema cannot be checked before its references are registered
		}
		known = append(known, sr.SchemaReference{Name: ref.name, Subject: ref.name, Version: found.Version})
	}
	own.References = of(own.imports)
	return true, nil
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
		return found, errors.New("the schema is not registered and auto-registration is disabled (Register(false)); " +
			"register it first under this subject, or let the job register it by removing that option from registry.Open")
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

// setEncoder stores the wire format header for a schema ID.
func (s *registered[T]) setEncoder(f format[T], id int) error {
	var confluent sr.ConfluentHeader
	header, err := confluent.AppendEncode(nil, id, f.index())
	if err != nil {
		return err
	}
	if !s.encoder.CompareAndSwap(nil, &encoder[T]{header, f}) && string(s.encoder.Load().header) != string(header) {
		return fmt.Errorf("the registry assigned schema ID %d, but this serde already uses a different ID for another topic; "+
			"use a separate serde for each topic", id)
	}
	return nil
}
