package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/data/avrohooks"
	"github.com/weirstream/weir/internal/data/remedy"
)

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
		return fmt.Errorf("the subject has compatibility level %v, but the application requires %v"+remedy.List(
			"change the level in the registry",
			"change the Compatibility option",
		), level, r.level)
	}
	if err := r.client.SetCompatibility(ctx, sr.SetCompatibility{Level: r.level}, subject)[0].Err; err != nil {
		return classifyStartupError(fmt.Errorf("cannot set the compatibility level: %w", err))
	}
	return nil
}

// levelOf returns the subject's compatibility level, defaulting to the global one.
func (r *Registry) levelOf(ctx context.Context, subject string) (sr.CompatibilityLevel, error) {
	is := r.client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0]
	// Older registries ignore defaultToGlobal, and Karapace has no level for a subject that does not exist.
	for _, scope := range []context.Context{ctx, sr.InContext(ctx, ".")} {
		if codeOf(is.Err) == sr.ErrSubjectLevelCompatibilityNotConfigured.Code || notFound(is.Err) {
			is = r.client.Compatibility(scope)[0]
		}
	}
	return is.Level, is.Err
}

// allVersions selects all versions that the subject's compatibility level covers.
const allVersions = -2

// checkCompatibility asks the registry whether it would accept the schema.
func (r *Registry) checkCompatibility(ctx context.Context, subject string, schema sr.Schema) (sr.CheckCompatibilityResult, error) {
	verbose := sr.WithParams(ctx, sr.Verbose)
	answer, err := r.client.CheckCompatibility(verbose, subject, allVersions, schema)
	if !isMissingRoute(err) {
		return answer, err
	}
	// Karapace and Redpanda can only be asked about a given version.
	level, err := r.levelOf(ctx, subject)
	if err != nil {
		return answer, err
	}
	versions, err := r.coveredVersions(ctx, subject, level)
	if err != nil {
		return answer, err
	}
	for _, version := range versions {
		if answer, err = r.client.CheckCompatibility(verbose, subject, version, schema); err != nil || !answer.Is {
			return answer, err
		}
	}
	return sr.CheckCompatibilityResult{Is: true}, nil
}

// coveredVersions returns the versions with which a level compares a new schema, newest first.
func (r *Registry) coveredVersions(ctx context.Context, subject string, level sr.CompatibilityLevel) ([]int, error) {
	if level == sr.CompatNone {
		return nil, nil
	}
	versions, err := r.client.SubjectVersions(ctx, subject)
	if notFound(err) {
		return nil, nil // all versions are deleted
	}
	slices.Sort(versions)
	slices.Reverse(versions)
	if !rules[level].all {
		versions = versions[:min(len(versions), 1)]
	}
	return versions, err
}

// checkCompatible returns an error if the registry would reject the schema.
func (s *registered[T]) checkCompatible(ctx context.Context, subject string, own resolvedSchema) error {
	answer, err := s.r.checkCompatibility(ctx, subject, own.Schema)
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
	cause := fmt.Errorf("the schema is incompatible with earlier versions at level %v: %w", level, found)
	return &avrohooks.Error{
		Err: fmt.Errorf("%w; %s", cause, remedy.CompatibleType.In(remedy.Go)),
		SQL: fmt.Sprintf("%v; %s", cause, remedy.CompatibleType.In(remedy.SQL)),
	}
}

// firstConflict compares a schema with the versions that the level covers, newest first.
func (s *registered[T]) firstConflict(
	ctx context.Context, subject string, own resolvedSchema, level sr.CompatibilityLevel,
) (conflict, err error) {
	versions, err := s.r.coveredVersions(ctx, subject, level)
	if err != nil {
		return nil, err
	}
	rule := rules[level]
	for _, version := range versions {
		before, _, err := s.r.version(ctx, subject, version)
		if err != nil {
			return nil, err
		}
		if rule.backward {
			if err := s.format.conflict(before, own); err != nil {
				return fmt.Errorf("consumers with the new schema could not read values of version %d: %w", version, err), nil
			}
		}
		if rule.forward {
			if err := s.format.conflict(own, before); err != nil {
				return fmt.Errorf("consumers with version %d could not read values of the new schema: %w", version, err), nil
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
