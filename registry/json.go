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

// JSON returns a serde that writes T as Confluent's KafkaJsonSchemaSerializer does: what encoding/json makes of it, behind the id of
// a JSON Schema. That is made from T's fields, or given by [Schema]. Fields with omitempty are optional in it; all others are
// required, so that adding one breaks compatibility.
//
// A value that does not fit the schema that it was written with is an error. Members that T has no field for are ignored, and fields
// that the value lacks are zero. Checking costs about as much as decoding.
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
		_, f.invalid = compileJSON(written{Schema: sr.Schema{Type: sr.TypeJSON, Schema: f.text}})
	}
	if f.invalid == nil {
		_ = json.Unmarshal([]byte(f.text), &title) // a schema may also be true or false
	}
	f.record = title.Title
	return newSerde(r, f, s)
}

// inferJSON makes a schema of T.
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
	invalid error // why there is no schema
}

func (f *jsonFormat[T]) own() (written, string, error) {
	return written{Schema: sr.Schema{Type: sr.TypeJSON, Schema: f.text}}, f.record, f.invalid
}

func (f *jsonFormat[T]) index() []int { return nil }

func (f *jsonFormat[T]) append(dst []byte, v T) ([]byte, error) { return f.body.Append(dst, v) }

func (f *jsonFormat[T]) reader(w written) (decoder[T], error) {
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

// conflict implements format. The registry knows the rules for JSON Schema, and names what breaks them.
func (f *jsonFormat[T]) conflict(_, _ written) error { return nil }

// jsonBase is where a schema without an id of its own is taken to be, so that references to others have an address.
const jsonBase = "registry:///schema"

func compileJSON(w written) (*jsonschema.Schema, error) {
	if w.Type != sr.TypeJSON {
		return nil, fmt.Errorf("it is of type %v, not JSON", w.Type)
	}
	text, err := jsonschema.UnmarshalJSON(strings.NewReader(w.Schema.Schema))
	if err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.UseLoader(referred(w.refers))
	if err := c.AddResource(jsonBase, text); err != nil {
		return nil, err
	}
	return c.Compile(jsonBase)
}

// referred are the schemas that another refers to. Nothing else is loaded, from wherever a schema may want it.
type referred []named

// Load implements jsonschema.URLLoader.
func (r referred) Load(url string) (any, error) {
	for _, s := range r {
		if url == s.name || strings.HasSuffix(url, "/"+s.name) {
			return jsonschema.UnmarshalJSON(strings.NewReader(s.schema))
		}
	}
	return nil, fmt.Errorf("the registry has no reference to %s", url)
}
