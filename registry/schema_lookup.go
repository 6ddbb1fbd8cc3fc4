package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// resolvedSchema is a schema with its transitive references, in dependency order.
type resolvedSchema struct {
	sr.Schema
	id      schemaID // set only for writer schemas
	context string   // the schema context, such as ".sales"; empty for that of the client
	refs    []reference
	imports []string // names of the direct references; set only for the application's own Protobuf schemas
}

// reference is a schema that another schema refers to by name.
type reference struct {
	name, schema string
	imports      []string // names of its direct references
}

// errUnknown is returned for a schema that the registry does not have.
var errUnknown = errors.New("not found in the registry")

// maxReferences limits the direct and indirect references of a schema.
const maxReferences = 1000

// fetch returns a writer schema. IDs are unique only within a schema context, which the registry finds by the subject, if
// that is not empty. Failed requests are marked as transient.
func (r *Registry) fetch(ctx context.Context, id schemaID, subject string) (w resolvedSchema, err error) {
	var found sr.SubjectSchema
	if id.isGUID {
		found, err = r.client.SchemaByGUID(ctx, id.String())
	} else {
		path := "/schemas/ids/" + strconv.Itoa(id.number)
		err = r.client.Do(sr.WithParams(ctx, sr.Subject(subject)), http.MethodGet, path, nil, &found)
		if subject != "" && notFound(err) { // the schema may be registered under another subject only
			err = r.client.Do(ctx, http.MethodGet, path, nil, &found)
		}
	}
	switch {
	case codeOf(err) == sr.ErrSchemaNotFound.Code:
		return w, errUnknown
	case id.isGUID && isMissingRoute(err):
		return w, fmt.Errorf("%w, which does not support schema GUIDs", errUnknown)
	case err != nil:
		return w, transient(err)
	}
	w = resolvedSchema{Schema: found.Schema, id: id, context: contextOf(found.Subject, "")}
	if id.isGUID && len(w.References) > 0 {
		at, err := r.locate(ctx, id)
		if err != nil {
			return w, transient(err)
		}
		w.context = at.Context
	}
	if err = r.resolveReferences(ctx, &w); err != nil && !errors.Is(err, errUnknown) && !errors.Is(err, errTooManyReferences) {
		err = transient(err)
	}
	return w, err
}

// locate returns a context that holds the schema with a GUID, preferably the client's, and the schema's ID there.
func (r *Registry) locate(ctx context.Context, guid schemaID) (sr.ContextID, error) {
	all, err := r.client.SchemaIDsByGUID(ctx, guid.String())
	if len(all) == 0 {
		if notFound(err) || isMissingRoute(err) {
			err = nil
		}
		return sr.ContextID{}, err
	}
	own, _ := r.client.OptValue(sr.DefaultSchemaContext).(string)
	isOwn := func(c sr.ContextID) bool { return strings.Trim(c.Context, ":.") == strings.Trim(own, ":.") }
	if i := slices.IndexFunc(all, isOwn); i >= 0 {
		return sr.ContextID{ID: all[i].ID}, nil
	}
	return all[0], nil
}

// subjectsOf lists the subjects under which a writer schema is registered.
func (r *Registry) subjectsOf(ctx context.Context, w resolvedSchema) (subjects []string, err error) {
	at := sr.ContextID{Context: w.context, ID: w.id.number}
	if w.id.isGUID {
		if at, err = r.locate(ctx, w.id); err != nil {
			return nil, transient(err)
		}
	}
	uses, err := r.client.SchemaVersionsByID(sr.WithParams(sr.InContext(ctx, at.Context), sr.ShowDeleted), at.ID)
	if err != nil && !notFound(err) && !isMissingRoute(err) {
		return nil, transient(fmt.Errorf("cannot list the subjects of the schema: %w", err))
	}
	for _, use := range uses {
		subjects = append(subjects, use.Subject)
	}
	slices.Sort(subjects)
	return slices.Compact(subjects), nil
}

// version returns a version of a subject with its references, and its number. The number -1 selects the latest.
func (r *Registry) version(ctx context.Context, subject string, number int) (resolvedSchema, int, error) {
	found, err := r.client.SchemaByVersion(ctx, subject, number)
	if err != nil {
		return resolvedSchema{}, 0, err
	}
	w := resolvedSchema{Schema: found.Schema, id: schemaID{number: found.ID}, context: contextOf(found.Subject, "")}
	err = r.resolveReferences(ctx, &w)
	return w, found.Version, err
}

var errTooManyReferences = fmt.Errorf("the schema has more than %d references", maxReferences)

// resolveReferences fetches the transitive references of w, and replaces the version -1 of a direct one with the latest.
func (r *Registry) resolveReferences(ctx context.Context, w *resolvedSchema) error {
	type key struct {
		sr.SchemaReference
		context string
	}
	seen := map[key]int{}
	var resolve func(refs []sr.SchemaReference, parent string) error
	resolve = func(refs []sr.SchemaReference, parent string) error {
		for i, ref := range refs {
			at := key{ref, contextOf(ref.Subject, parent)}
			if version, ok := seen[at]; ok {
				refs[i].Version = version
				continue
			}
			if len(seen) == maxReferences {
				return errTooManyReferences
			}
			scoped := sr.InContext(ctx, parent)
			if ref.Version > 0 { // a reference stays valid when its target is soft-deleted
				scoped = sr.WithParams(scoped, sr.ShowDeleted)
			}
			s, err := r.client.SchemaByVersion(scoped, ref.Subject, ref.Version)
			if notFound(err) {
				err = errUnknown
			}
			if err != nil {
				return fmt.Errorf("reference %s, version %d of subject %s: %w", ref.Name, ref.Version, ref.Subject, err)
			}
			seen[at], refs[i].Version = s.Version, s.Version
			if err := resolve(s.References, at.context); err != nil {
				return err
			}
			w.refs = append(w.refs, reference{name: ref.Name, schema: s.Schema.Schema})
		}
		return nil
	}
	return resolve(w.References, w.context)
}

// contextOf returns the context of a subject such as ":.sales:orders-value", or parent if the subject is unqualified.
func contextOf(subject, parent string) string {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		name, _, _ := strings.Cut(rest, ":")
		return "." + name
	}
	return parent
}
