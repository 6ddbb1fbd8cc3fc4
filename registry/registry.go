package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// Registry is a schema registry client together with the options for its subjects. It is safe for concurrent use.
type Registry struct {
	client   *sr.Client
	level    sr.CompatibilityLevel // 0 accepts the registry's setting
	readOnly bool
	cache    int
}

// An Option configures a [Registry].
type Option func(*Registry)

// Open returns a Registry that accesses a schema registry through client. Pass it to [Avro], [JSON] or [Protobuf] to create
// serdes. Open itself does not contact the server.
func Open(client *sr.Client, opts ...Option) *Registry {
	r := &Registry{client: client, cache: 1000}
	for _, opt := range opts {
		opt(r)
	}
	return r
}

// Compatibility sets the required compatibility level of the subjects that the application writes. New subjects are set
// to this level, and startup fails if an existing subject has a different one. By default, the registry's settings
// apply.
func Compatibility(level sr.CompatibilityLevel) Option { return func(r *Registry) { r.level = level } }

// Register sets whether new schemas are registered automatically at startup. The default is true. If false, startup
// fails unless the schemas are already registered.
func Register(yes bool) Option { return func(r *Registry) { r.readOnly = !yes } }

// Cache sets the number of writer schemas that each serde caches for decoding. The default is 1000.
func Cache(schemas int) Option { return func(r *Registry) { r.cache = max(schemas, 1) } }

// resolvedSchema is a schema with its transitive references, in dependency order.
type resolvedSchema struct {
	sr.Schema
	refs    []reference
	imports []string // names of the direct references; set only for the application's own schemas
}

// reference is a schema that another schema refers to by name.
type reference struct {
	name, schema string
	imports      []string // names of its direct references
}

// errUnknown is returned for a schema ID that the registry does not have.
var errUnknown = errors.New("not found in the registry")

// byID fetches a schema. All errors except errUnknown are marked as transient.
func (r *Registry) byID(ctx context.Context, id int) (w resolvedSchema, err error) {
	if w.Schema, err = r.client.SchemaByID(ctx, id); err != nil {
		if codeOf(err) == sr.ErrSchemaNotFound.Code {
			return w, errUnknown
		}
		return w, serde.Temporary(err)
	}
	if err := r.resolveReferences(ctx, &w, w.References, map[sr.SchemaReference]bool{}); err != nil {
		return w, serde.Temporary(err)
	}
	return w, nil
}

// resolveReferences recursively fetches refs and adds them to w.
func (r *Registry) resolveReferences(
	ctx context.Context, w *resolvedSchema, refs []sr.SchemaReference, seen map[sr.SchemaReference]bool,
) error {
	for _, ref := range refs {
		if seen[ref] {
			continue
		}
		seen[ref] = true
		s, err := r.client.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil {
			return fmt.Errorf("%s, version %d of subject %s: %w", ref.Name, ref.Version, ref.Subject, err)
		}
		if err := r.resolveReferences(ctx, w, s.References, seen); err != nil {
			return err
		}
		w.refs = append(w.refs, reference{name: ref.Name, schema: s.Schema.Schema})
	}
	return nil
}

// codeOf returns the registry error code of err, or 0.
func codeOf(err error) int {
	var resp *sr.ResponseError
	if errors.As(err, &resp) {
		return resp.ErrorCode
	}
	return 0
}

// notFound reports whether err means that a subject, version or schema does not exist.
func notFound(err error) bool {
	switch codeOf(err) {
	case sr.ErrSubjectNotFound.Code, sr.ErrVersionNotFound.Code, sr.ErrSchemaNotFound.Code, sr.ErrSubjectSoftDeleted.Code:
		return true
	}
	return false
}

// classifyStartupError marks network errors and HTTP 5xx and 429 responses as transient. Other errors, such as bad
// credentials, stay permanent.
func classifyStartupError(err error) error {
	if err == nil {
		return nil
	}
	var resp *sr.ResponseError
	if errors.As(err, &resp) && resp.StatusCode < http.StatusInternalServerError && resp.StatusCode != http.StatusTooManyRequests {
		return err
	}
	return serde.Temporary(err)
}
