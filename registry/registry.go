package registry

import "github.com/twmb/franz-go/pkg/sr"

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
// serdes. Open itself does not contact the server. Responses are limited to 16 MiB.
func Open(client *sr.Client, opts ...Option) *Registry {
	r := &Registry{client: withResponseLimit(client), cache: 1000}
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
