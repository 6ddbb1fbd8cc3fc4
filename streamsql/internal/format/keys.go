package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/debezium"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

var textType, jsonbType = value.Type{Kind: value.Text}, value.Type{Kind: value.JSONB}

// TextKeys returns the serde that decodes the registry keys of an append-only table to the result of kafka_key().
func TextKeys(t *plan.Table) serde.Serde[string] {
	from := jsonSubject(t.KeyFormat)
	return newSourceSerde(string(t.KeyFormat), from, func(src []byte) (string, error) {
		key, err := from.decode(src)
		if err != nil {
			return "", err
		}
		text, err := value.FromJSON(textType, string(key))
		return text.Text(), err
	})
}

// A Key is the decoded key of an updating table's record.
type Key struct {
	Text string // the result of kafka_key()
	ID   string // equal for all encodings of the key; stores have it, so it must never change
}

// Keys returns the serde for the keys of a table that is rekeyed. A null key is nil.
func Keys(t *plan.Table) serde.Serde[*Key] {
	d := keyDecoder{t, jsonSubject(t.KeyFormat)}
	return newSourceSerde(string(t.KeyFormat), d.subject, d.decode)
}

type keyDecoder struct {
	table   *plan.Table
	subject *subject[json.RawMessage] // nil for the JSON keys of an envelope
}

func (d keyDecoder) decode(src []byte) (_ *Key, err error) {
	var key debezium.Object
	switch {
	case d.subject != nil:
		key.JSON, err = d.subject.decode(src)
	case len(src) > 0 && src[0] == 0:
		err = errors.New("the key starts with a zero byte, so its producer probably uses a schema registry; set key_format to " +
			"'avro', 'protobuf' or 'json_schema', and set format too if the values use the registry")
	default:
		key, err = debezium.ParseKey(src)
	}
	if err != nil {
		return nil, err
	}
	text, err := value.FromJSON(textType, string(key.JSON))
	if err != nil || text.IsNull() {
		return nil, err
	}
	id, err := d.identify(key)
	return &Key{text.Text(), string(value.AppendKey(nil, id))}, err
}

// identify returns the values that tell a key from others. If its fields are the primary key, they get the types of its columns, which
// removes all differences in order, case, unit and scale.
func (d keyDecoder) identify(key debezium.Object) (value.Row, error) {
	t := d.table
	var fields map[string]json.RawMessage
	if json.Unmarshal(key.JSON, &fields) != nil { // it is a single value
		return untypedKey(key.JSON)
	}
	maps.DeleteFunc(fields, func(_ string, v json.RawMessage) bool { return string(v) == "null" }) // a missing field is NULL too
	isGenerated := slices.ContainsFunc(t.PrimaryKey, func(column int) bool { return t.Columns[column].Generated })
	if !isGenerated { // otherwise the columns need not have the types of the fields
		if names := d.primaryKeyFields(fields); names != nil {
			return d.typedKey(names, fields, key.Type)
		}
		if t.Envelope != "" {
			return nil, fmt.Errorf("the key %.100s does not have the columns of the PRIMARY KEY of table %s; declare the PRIMARY KEY that the "+
				"table has in its database", key.JSON, t.Owner.Name)
		}
	}
	object, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	return untypedKey(object)
}

// primaryKeyFields returns the name of the field for each column of the primary key, or nil if the fields are others.
func (d keyDecoder) primaryKeyFields(fields map[string]json.RawMessage) (names []string) {
	if len(fields) != len(d.table.PrimaryKey) {
		return nil
	}
	all := slices.Sorted(maps.Keys(fields))
	for _, column := range d.table.PrimaryKey {
		c := d.table.Columns[column]
		i := slices.IndexFunc(all, func(name string) bool { return name == c.Name || (!c.Quoted && value.Lower(name) == c.Name) })
		if i < 0 {
			return nil
		}
		names = append(names, all[i])
	}
	return names
}

func (d keyDecoder) typedKey(names []string, fields map[string]json.RawMessage, described debezium.Type) (_ value.Row, err error) {
	t, id := d.table, make(value.Row, len(names))
	for i, column := range t.PrimaryKey {
		if text := string(fields[names[i]]); t.Envelope == "" {
			id[i], err = value.FromJSON(t.Columns[column].Type, text)
		} else {
			id[i], err = newEventColumn(t, column, t.KeyFormat, described.Field(names[i])).read(text)
		}
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", t.Columns[column].Name, err)
		}
	}
	return id, nil
}

func untypedKey(text []byte) (value.Row, error) {
	t := jsonbType
	if text[0] == '"' {
		t = textType
	}
	v, err := value.FromJSON(t, string(text))
	return value.Row{v}, err
}
