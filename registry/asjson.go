package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/data/avrohooks"
	"github.com/weirstream/weir/serde"
)

// AsJSON returns a read-only serde that converts keys or values to JSON by their writer's schema, so it needs no Go type.
// schemaType is sr.TypeAvro, sr.TypeProtobuf or sr.TypeJSON. A record in another format is a decoding error. Startup fails if the
// latest schema of the topic's subject has another format, or if the topology writes with this serde.
//
// Fields keep their names, unions are unwrapped, enums are names, and bytes are base64. Integers and decimals are numbers with all
// their digits. Dates, times and durations are strings, such as "2026-03-01T12:30:00.25Z". The type names of Kafka Connect and
// Debezium count as logical types. Unlike [JSON], AsJSON does not validate a value against its JSON Schema.
//
// The result may be nested 1,000 levels deep. Its size is limited to 1 MiB plus 1,000 times that of the payload, and to 64 MiB.
func AsJSON(r *Registry, schemaType sr.SchemaType) serde.Serde[json.RawMessage] {
	f := asJSONFormat{schemaType: schemaType}
	return &asJSON{schemaType: schemaType, reader: newSerde(r, settingsOf(nil), func(resolvedSchema) format[json.RawMessage] { return f })}
}

// asJSON exposes only the reading half of a registered serde.
type asJSON struct {
	confluentHeaders
	schemaType sr.SchemaType
	reader     *registered[json.RawMessage]
}

var errReadOnly = errors.New("AsJSON only reads; write with registry.Avro, registry.JSON or registry.Protobuf")

// Prepare implements serde.Preparer.
func (s *asJSON) Prepare(ctx context.Context, u serde.Use) error {
	switch {
	case u.Write:
		return fmt.Errorf("registry: topic %s: %w", u.Topic, errReadOnly)
	case converterBuilders[s.schemaType] == nil:
		return fmt.Errorf("registry: topic %s: AsJSON requires sr.TypeAvro, sr.TypeProtobuf or sr.TypeJSON, not %d", u.Topic, s.schemaType)
	}
	subject := s.reader.subjectFor(u)
	if err := s.reader.checkReadable(ctx, s.reader.format, subject, "the application"); err != nil {
		return fmt.Errorf("registry: topic %s, subject %s: %w", u.Topic, subject, err)
	}
	return nil
}

// Append implements serde.Serde.
func (s *asJSON) Append(dst []byte, v json.RawMessage) ([]byte, error) {
	return s.reader.format.append(dst, v)
}

// Decode implements serde.Serde.
func (s *asJSON) Decode(src []byte) (json.RawMessage, error) { return s.reader.Decode(src) }

// Describe returns the name of the encoding for topology descriptions.
func (s *asJSON) Describe() string { return "registry-as-json:" + s.schemaType.String() }

var converterBuilders = map[sr.SchemaType]func(w resolvedSchema) (converter, error){
	sr.TypeAvro: newAvroConverter, sr.TypeProtobuf: newProtobufConverter, sr.TypeJSON: newJSONConverter,
}

// asJSONFormat is a format without a schema of its own.
type asJSONFormat struct {
	schemaType sr.SchemaType

	// All are optional.
	learn       func(prefix string, fields []avrohooks.Field)
	learnLatest func(resolvedSchema) error
	latest      *atomic.Pointer[latestRecords] // set with learnLatest
}

func (asJSONFormat) own() (resolvedSchema, string, error) { return resolvedSchema{}, "", nil }
func (asJSONFormat) mismatch(bool) error                  { return nil }
func (asJSONFormat) index() []int                         { return nil }
func (asJSONFormat) conflict(_, _ resolvedSchema) error   { return nil }

func (asJSONFormat) append(dst []byte, _ json.RawMessage) ([]byte, error) {
	return dst, fmt.Errorf("registry: %w", errReadOnly)
}

func (f asJSONFormat) reader(w resolvedSchema, check typeCheck) (_ decoder[json.RawMessage], err error) {
	if w.Type != f.schemaType {
		return nil, wrongTypef("schema type is %v, not %v; declare the format in which the topic is written", w.Type, f.schemaType)
	}
	defer func() {
		if r := recover(); r != nil { // lookups have their own goroutine, where a library's panic would end the process
			err = fmt.Errorf("cannot compile the schema: panic: %v", r)
		}
	}()
	if f.learnLatest != nil && check.latest {
		if err := f.learnLatest(w); err != nil {
			return nil, err
		}
	}
	build, latest := converterBuilders[w.Type], latestRecords(nil)
	if f.latest != nil && w.Type == sr.TypeAvro {
		latest = *f.latest.Load()
		build = func(w resolvedSchema) (converter, error) { return newResolvingAvroConverter(w, latest) }
	}
	convert, err := build(w)
	if err != nil {
		return nil, err
	}
	if f.learn != nil {
		f.learn(w.id.prefix(), avroFields(w, latest))
	}
	return convert.decode, nil
}
