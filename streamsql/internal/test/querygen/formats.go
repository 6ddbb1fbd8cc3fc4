package querygen

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

type object = map[string]json.RawMessage

func unmarshal[T any](text string) (v T) {
	err := json.Unmarshal([]byte(text), &v)
	return must(v, err)
}

// An encoding turns records of JSON rows into those of a table's formats.
type encoding struct {
	format, keyFormat string // empty for the defaults
	envelope          bool
}

func (e *encoding) hasRecordKey() bool { return e.envelope || e.keyFormat != "" }

func (l *layout) chooseEncoding(g *generator, t *table) {
	if !g.sometimes("formats", 2) {
		return
	}
	l.format = g.choose("format", "json", "text", "avro", "protobuf", "json_schema")
	l.options += ", format = '" + l.format + "'"
	if t.name != "lookup" {
		l.keyFormat = g.choose("registry key", "", "avro", "protobuf", "json_schema")
		l.envelope = t.keyed && l.format != "text" && g.sometimes("envelope", 2)
	}
	if l.keyFormat != "" {
		l.options += ", key_format = '" + l.keyFormat + "'"
	}
	switch {
	case l.envelope:
		l.options += ", envelope = 'debezium', decimals = 'string'"
		if l.keyFormat == "" {
			l.keyFormat = l.format
		}
	case l.format == "text":
		l.extra += ", line text"
		for _, c := range t.columns {
			l.generated[c.sql] = fmt.Sprintf("(line::jsonb->>'%s')::%s", c.sql, types[c.kind].name)
		}
	case l.format == "avro", l.format == "protobuf": // neither has a type for any JSON
		l.extra += ", document text"
		l.move("j", "document::jsonb", func(_ *pgoracle.Record, fields object, _ string) {
			fields["document"] = json.RawMessage(marshal(string(fields["j"])))
		})
	}
}

func (e *encoding) serialize(r *pgoracle.Record) {
	if e.hasRecordKey() {
		key := object{"id": json.RawMessage(r.Key)}
		if strings.HasPrefix(r.Key, "[") {
			parts := unmarshal[[]json.RawMessage](r.Key)
			key = object{"s": parts[0], "id": parts[1]}
		}
		r.Key = serialized(e.keyFormat, marshal(key))
	}
	if e.envelope {
		r.Value = changeEvent(r.Value, r.Time)
	}
	if r.Value != "" {
		r.Value = serialized(e.format, r.Value)
	}
}

// changeEvent returns the event for a row. Half of the deletions stay tombstones.
func changeEvent(row string, at time.Time) string {
	event := map[string]any{"op": "d", "ts_ms": at.UnixMilli(), "source": map[string]any{"lsn": at.Unix()}}
	if row == "" {
		return []string{"", marshal(event)}[at.Unix()%2]
	}
	after := unmarshal[object](row)
	for name, v := range after {
		switch {
		case string(v) == "null":
		case name == string(jsonb):
			after[name] = json.RawMessage(marshal(string(v)))
		case name == string(date):
			after[name] = fmt.Append(nil, daysOf(string(v)))
		}
	}
	event["op"], event["after"] = "u", after
	return marshal(event)
}

func daysOf(quoted string) int64 {
	return must(time.Parse(time.DateOnly, unmarshal[string](quoted))).Unix() / (24 * 60 * 60)
}

// viewFormat returns an option for the view of r. In Avro, jsonb is a string, which PostgreSQL would not parse.
func (g *generator) viewFormat(r relation) string {
	if slices.ContainsFunc(r.columns, func(c column) bool { return c.kind == jsonb }) || !g.sometimes("Avro view", 4) {
		return ""
	}
	return ", format = 'avro'"
}
