package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	infer "github.com/google/jsonschema-go/jsonschema"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/serde"
)

// JSON returns a serde compatible with Confluent's KafkaJsonSchemaSerializer: the schema ID followed by the
// encoding/json form of T. The schema is derived from T, unless [Schema] provides one. Fields without omitempty are
// required, so adding one breaks compatibility.
//
// Decoding validates each value against its writer schema, which costs about as much as the decoding itself. Unknown
// properties are ignored, and missing fields are left zero.
func JSON[T any](r *Registry, opts ...SerdeOption) serde.Serde[T] {
	s := settingsOf(opts)
	f := &jsonFormat[T]{body: serde.JSON[T](), text: s.schema}
	var title struct {
		Title string `json:"title"`
	}
	if f.text == "" {
		f.text, f.invalid = inferJSON[T]()
	}
	if f.invalid == nil {
		_, f.invalid = compileJSON(resolvedSchema{Schema: sr.Schema{Type: sr.TypeJSON, Schema: f.text}})
	}
	if f.invalid == nil {
		_ = json.Unmarshal([]byte(f.text), &title) // a schema may also be true or false
	}
	f.record = title.Title
	return newSerde(r, f, s)
}

// inferJSON derives a JSON Schema from T.
func inferJSON[T any]() (string, error) {
	schema, err := infer.For[T](nil)
	if err != nil {
		return "", err
	}
	schema.Title = reflect.TypeFor[T]().Name()
	text, err := json.Marshal(schema)
	return string(text), err
}

type jsonFormat[T any] struct {
	body    serde.Serde[T]
	text    string
	record  string
	invalid error // error from compiling or deriving the schema
}

func (f *jsonFormat[T]) own() (resolvedSchema, string, error) {
	return resolvedSchema{Schema: sr.Schema{Type: sr.TypeJSON, Schema: f.text}}, f.record, f.invalid
}

func (f *jsonFormat[T]) index() []int { return nil }

func (f *jsonFormat[T]) append(dst []byte, v T) ([]byte, error) { return f.body.Append(dst, v) }

func (f *jsonFormat[T]) reader(w resolvedSchema) (decoder[T], error) {
	schema, err := compileJSON(w)
	if err != nil {
		return nil, err
	}
	return func(src []byte) (v T, err error) {
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(src))
		if err == nil {
			err = checkJSONLimits(value, 0)
		}
		if err == nil {
			err = schema.Validate(value)
		}
		if err != nil {
			return v, err
		}
		return f.body.Decode(src)
	}, nil
}

// conflict implements format. JSON Schema compatibility is left to the registry.
func (f *jsonFormat[T]) conflict(_, _ resolvedSchema) error { return nil }

// jsonBase is the base URL for resolving references in a schema without an $id.
const jsonBase = "registry:///schema"

func compileJSON(w resolvedSchema) (*jsonschema.Schema, error) {
	if w.Type != sr.TypeJSON {
		return nil, fmt.Errorf("schema type is %v, not JSON", w.Type)
	}
	text, err := jsonschema.UnmarshalJSON(strings.NewReader(w.Schema.Schema))
	if err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.UseLoader(referenceLoader(w.refs))
	if err := c.AddResource(jsonBase, text); err != nil {
		return nil, err
	}
	return c.Compile(jsonBase)
}

// referenceLoader resolves $ref URLs from a schema's registered references only, never from files or the network.
type referenceLoader []reference

// Load implements jsonschema.URLLoader.
func (r referenceLoader) Load(url string) (any, error) {
	for _, s := range r {
		if url == s.name || strings.HasSuffix(url, "/"+s.name) {
			return jsonschema.UnmarshalJSON(strings.NewReader(s.schema))
		}
	}
	return nil, fmt.Errorf("%s is not among the schema's registered references", url)
}
