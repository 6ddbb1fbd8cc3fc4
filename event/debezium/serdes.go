package debezium

import (
	"bytes"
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
}

// message is an envelope that may be wrapped together with its schema.
type message[V any] struct {
	Op      string       `json:"op"`
	After   *V           `json:"after"`
	Payload *envelope[V] `json:"payload,omitempty"`
}

// eventSerde decodes the events that a table can apply, and rejects the others.
type eventSerde[V any] struct{ messages serde.Serde[message[V]] }

func newEventSerde[V any]() serde.Serde[*envelope[V]] { return eventSerde[V]{serde.JSON[message[V]]()} }

func (s eventSerde[V]) Describe() string { return "json" }

func (s eventSerde[V]) Append(dst []byte, e *envelope[V]) ([]byte, error) {
	return s.messages.Append(dst, message[V]{Op: e.Op, After: e.After})
}

func (s eventSerde[V]) Decode(src []byte) (*envelope[V], error) {
	m, err := s.messages.Decode(src)
	if err != nil {
		return nil, err
	}
	e := m.Payload
	if e == nil {
		e = &envelope[V]{m.Op, m.After}
	}
	if err := checkOperation(e.Op, e.After != nil); err != nil {
		return nil, err
	}
	if hasPlaceholder(src) { // it may be in the old row, or in a column that V lacks
		if row, err := s.Append(nil, e); err != nil || hasPlaceholder(row) {
			return nil, errors.Join(errUnavailable, err)
		}
	}
	return e, nil
}

func checkOperation(op string, hasRow bool) error {
	switch op {
	case "r", "c", "u", "d":
		if hasRow == (op == "d") {
			return fmt.Errorf("the after field of the change event does not fit its op %q", op)
		}
		return nil
	case "t":
		return errors.New("the table was truncated, and the event does not list the keys to delete" + remedy.List(
			"capture the table into a new topic",
			"skip the event, which keeps the old rows",
		))
	}
	return fmt.Errorf("the value is not a Debezium change event, because its op is %.20q; if ExtractNewRecordState has unwrapped it, "+
		"read the topic with Topology.Table", op)
}

// placeholder is the default of Debezium's unavailable.value.placeholder.
var placeholder = []byte("__debezium_unavailable_value")

// placeholders are its forms in columns of text, bytes, integer arrays and UUID arrays. The last is the version 3 UUID of its bytes.
var placeholders = [][]byte{
	placeholder, base64.StdEncoding.AppendEncode(nil, placeholder), bytes.ReplaceAll(fmt.Append(nil, placeholder), []byte(" "), []byte(",")),
	[]byte("b68a35a7-17ad-35b3-af2a-ae46edb4545a"),
}

var errUnavailable = errors.New("the change event has Debezium's placeholder instead of a large value that an UPDATE did not change" +
	remedy.List("set REPLICA IDENTITY FULL on the table, and take a new snapshot", "remove the column's field from the Go type"))

func hasPlaceholder(text []byte) bool {
	return slices.ContainsFunc(placeholders, func(p []byte) bool { return bytes.Contains(text, p) })
}

// keySerde decodes the object of a key's columns. The result is a pointer, so that an event without a key differs from the zero key.
type keySerde[K any] struct {
	keys     serde.Serde[K]
	isObject bool // K has a field per column
}

func newKeySerde[K any]() serde.Serde[*K] {
	return keySerde[K]{serde.JSON[K](), hasColumns(reflect.TypeFor[K]())}
}

func hasColumns(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ UnmarshalText([]byte) error }]())
}

func (s keySerde[K]) Append(dst []byte, k *K) ([]byte, error) {
	if s.isObject {
		return s.keys.Append(dst, *k)
	}
	out, err := s.keys.Append(append(dst, `{"key":`...), *k)
	if err != nil {
		return dst, err
	}
	return append(out, '}'), nil
}

func (s keySerde[K]) Decode(src []byte) (*K, error) {
	object, columns, err := unwrapKey(src)
	if err != nil {
		return nil, err
	}
	k := new(K)
	if s.isObject {
		return k, decodeAllColumns(object, k)
	}
	for _, value := range columns {
		if len(columns) == 1 && string(value) != "null" {
			*k, err = s.keys.Decode(value)
			return k, err
		}
	}
	return nil, fmt.Errorf("the key %.100s does not consist of one value; use a struct with a field for each of its columns", object)
}

// unwrapKey returns a key without its schema, and its columns.
func unwrapKey(src []byte) (object []byte, columns map[string]json.RawMessage, err error) {
	if err := json.Unmarshal(src, &columns); err != nil || len(columns) == 0 {
		return nil, nil, fmt.Errorf("the key %.100q is not a JSON object of columns; use Kafka Connect's JsonConverter for keys", src)
	}
	if payload := columns["payload"]; len(columns) == 2 && columns["schema"] != nil && bytes.HasPrefix(payload, []byte("{")) {
		return unwrapKey(payload)
	}
	return src, columns, nil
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
