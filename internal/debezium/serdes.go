package debezium

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
)

// envelope is the part of a change event that a table needs.
type envelope[V any] struct {
	Op    string `json:"op"`
	After *V     `json:"after"`

	position position  // without what only its record can tell
	raw      rawObject // zero if there was no schema, and nothing to convert
}

// message is a change event, or a wrapper that has one as its payload.
type message[V any] struct {
	Op      string          `json:"op"`
	After   *V              `json:"after"`
	Source  json.RawMessage `json:"source,omitempty"`
	Millis  json.RawMessage `json:"ts_ms,omitempty"`
	Micros  json.RawMessage `json:"ts_us,omitempty"`
	Payload *message[V]     `json:"payload,omitempty"`
}

// rawMessage is a message whose row has yet to be converted.
type rawMessage struct {
	message[json.RawMessage]
	Schema json.RawMessage `json:"schema"`
}

var rawMessages = serde.JSON[rawMessage]()

// eventSerde decodes the events that a table can apply, and rejects the others.
type eventSerde[V any] struct {
	messages serde.Serde[message[V]]
	rows     serde.Serde[V]
	schemas  *schemaCache
}

func newEventSerde[V any]() serde.Serde[*envelope[V]] {
	return eventSerde[V]{serde.JSON[message[V]](), serde.JSON[V](), new(schemaCache)}
}

func (s eventSerde[V]) Describe() string { return "json" }

func (s eventSerde[V]) Append(dst []byte, e *envelope[V]) ([]byte, error) {
	return s.messages.Append(dst, message[V]{Op: e.Op, After: e.After})
}

func (s eventSerde[V]) Decode(src []byte) (*envelope[V], error) {
	e, err := s.decodeEnvelope(src)
	if err != nil {
		return nil, err
	}
	if err := checkOperation(e.Op, e.After != nil, "read the topic with Topology.Table"); err != nil {
		return nil, err
	}
	if hasPlaceholder(src) { // it may be in the old row, or in a column that V lacks
		if row, err := s.Append(nil, e); err != nil || hasPlaceholder(row) {
			return nil, errors.Join(unavailableError("remove the column's field from the Go type"), err)
		}
	}
	return e, nil
}

// decodeEnvelope converts the row only if the event has a schema, or a field does not accept its column as it is.
func (s eventSerde[V]) decodeEnvelope(src []byte) (*envelope[V], error) {
	if !bytes.Contains(src, []byte(`"fields"`)) {
		if wrapper, err := s.messages.Decode(src); err == nil {
			m := cmp.Or(wrapper.Payload, &wrapper)
			return &envelope[V]{Op: m.Op, After: m.After, position: positionOf(m.Source, m.Millis, m.Micros)}, nil
		}
	}
	m, after, err := s.schemas.unwrapEvent(src)
	if err != nil {
		return nil, err
	}
	e := &envelope[V]{Op: m.Op, position: positionOf(m.Source, m.Millis, m.Micros)}
	e.raw.schema = *after
	if m.After == nil {
		return e, nil
	}
	row, err := s.rows.Decode(convert(*m.After, &e.raw.schema, reflect.TypeFor[V]()))
	if err != nil {
		return nil, fmt.Errorf("a column does not fit its field (change the field's type or, for a decimal or a time, enable the "+
			"connector's schemas): %w", err)
	}
	e.After, e.raw.object = &row, *m.After
	return e, nil
}

// unwrapEvent returns an event and the schema of its row.
func (c *schemaCache) unwrapEvent(src []byte) (*message[json.RawMessage], *schema, error) {
	wrapper, err := rawMessages.Decode(src)
	if err != nil {
		return nil, nil, err
	}
	described, err := c.parse(wrapper.Schema)
	return cmp.Or(wrapper.Payload, &wrapper.message), described.field("after"), err
}

// checkOperation rejects the events that a table cannot apply. ifUnwrapped is the remedy for a value that is a plain row.
func checkOperation(op string, hasRow bool, ifUnwrapped string) error {
	switch op {
	case "r", "c", "u", "d":
		if hasRow == (op == "d") {
			return fmt.Errorf("the after field of the change event does not fit its op %q: a delete (d) must have no row there, "+
				"and every other operation must have one; check whether a transformation of the connector changes the events", op)
		}
		return nil
	case "t":
		return errors.New("the table was truncated, and the event does not list the keys to delete" + remedy.List(
			"capture the table into a new topic",
			"skip the event, which keeps the old rows",
		))
	}
	return fmt.Errorf("the value is not a Debezium change event, because its op is %.20q; if ExtractNewRecordState has unwrapped it, %s",
		op, ifUnwrapped)
}

// placeholder is the default of Debezium's unavailable.value.placeholder.
var placeholder = []byte("__debezium_unavailable_value")

// placeholders are its forms in columns of text, bytes, integer arrays and UUID arrays. The last is the version 3 UUID of its bytes.
var placeholders = [][]byte{
	placeholder, base64.StdEncoding.AppendEncode(nil, placeholder), bytes.ReplaceAll(fmt.Append(nil, placeholder), []byte(" "), []byte(",")),
	[]byte("b68a35a7-17ad-35b3-af2a-ae46edb4545a"),
}

func unavailableError(withoutColumn string) error {
	return errors.New("the change event has Debezium's placeholder instead of a large value that an UPDATE did not change" +
		remedy.List("set REPLICA IDENTITY FULL on the table, and take a new snapshot", withoutColumn))
}

func hasPlaceholder(text []byte) bool {
	return slices.ContainsFunc(placeholders, func(p []byte) bool { return bytes.Contains(text, p) })
}

// eventKey is a decoded key, with the columns from which it came.
type eventKey[K any] struct {
	Value K
	raw   rawObject
}

// keySerde decodes the object of a key's columns. The result is a pointer, so that an event without a key differs from the zero key.
type keySerde[K any] struct {
	keys     serde.Serde[K]
	isObject bool // K has a field per column
}

func newKeySerde[K any]() serde.Serde[*eventKey[K]] {
	return keySerde[K]{serde.JSON[K](), hasColumns(reflect.TypeFor[K]())}
}

func hasColumns(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ UnmarshalText([]byte) error }]())
}

func (s keySerde[K]) Append(dst []byte, k *eventKey[K]) ([]byte, error) {
	if s.isObject {
		return s.keys.Append(dst, k.Value)
	}
	out, err := s.keys.Append(append(dst, `{"key":`...), k.Value)
	if err != nil {
		return dst, err
	}
	return append(out, '}'), nil
}

func (s keySerde[K]) Decode(src []byte) (*eventKey[K], error) {
	key, err := unwrapKey(src)
	if err != nil {
		return nil, err
	}
	k := &eventKey[K]{raw: rawObject{columns: key.columns, schema: key.schema}} // the object can be a part of src
	if s.isObject {
		return k, decodeAllColumns(convert(key.object, &key.schema, reflect.TypeFor[K]()), &k.Value)
	}
	for name, value := range key.columns {
		if len(key.columns) == 1 && string(value) != "null" {
			k.Value, err = s.keys.Decode(convert(value, key.schema.field(name), reflect.TypeFor[K]()))
			return k, err
		}
	}
	return nil, fmt.Errorf("the key %.100s does not consist of one value; use a struct with a field for each of its columns", key.object)
}

// rawObject is a key or row whose columns have yet to be converted.
type rawObject struct {
	object  []byte
	columns map[string]json.RawMessage
	schema  schema
}

// column returns the JSON of a column. A row is split into columns only if that is needed.
func (o *rawObject) column(name string) []byte {
	if o.columns == nil && json.Unmarshal(o.object, &o.columns) != nil {
		return nil
	}
	return o.columns[name]
}

var schemas = serde.JSON[schema]()

// unwrapKey separates a key from its schema, if it has one.
func unwrapKey(src []byte) (rawObject, error) {
	outer, err := splitKey(src)
	payload, described := outer.columns["payload"], outer.columns["schema"]
	if len(outer.columns) != 2 || described == nil || !bytes.HasPrefix(payload, []byte("{")) {
		return outer, err
	}
	key, err := splitKey(payload)
	if err == nil {
		key.schema, err = schemas.Decode(described)
	}
	return key, err
}

func splitKey(src []byte) (rawObject, error) {
	var columns map[string]json.RawMessage
	if err := json.Unmarshal(src, &columns); err != nil || len(columns) == 0 {
		return rawObject{}, fmt.Errorf("the key %.100q is not a JSON object of columns; use Kafka Connect's JsonConverter for keys", src)
	}
	return rawObject{object: src, columns: columns}, nil
}

// decodeAllColumns fails if the struct lacks a column, because rows that differ only in that column would replace each other.
func decodeAllColumns(object []byte, key any) error {
	decoder := json.NewDecoder(bytes.NewReader(object))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(key); err != nil {
		return fmt.Errorf("the key %.100s does not fit %v, which needs a field for each column: %w", object, reflect.TypeOf(key).Elem(), err)
	}
	return nil
}
