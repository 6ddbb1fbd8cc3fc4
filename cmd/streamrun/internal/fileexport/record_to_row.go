package fileexport

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/query/jsonview"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// Columns that the user does not name.
const (
	valueColumn = "value" // of a value that is not an object
	startColumn = "window_start"
	endColumn   = "window_end"
)

type column struct {
	name  string
	value json.RawMessage
}

// A converter turns the records of one topic into rows.
type converter struct {
	spec       Spec
	key, value decoder
	windowed   serde.Serde[window.Key[[]byte]] // nil unless keys have a window
	declared   []string                        // the columns of a file without rows
	keyIsField bool                            // the topic declares that the column of ?key= is its whole key
}

func newConverter(spec Spec, topic describe.Topic) (c converter, err error) {
	c.spec, c.declared = spec, []string{valueColumn}
	if topic.Columns != nil {
		c.declared, c.keyIsField = topic.Columns.Names(), slices.Equal(topic.Columns.Key, []string{spec.Key})
	}
	if c.value, err = decoderOf(topic.Value); err != nil || spec.Key == "" {
		return c, err
	}
	inner, windowed := cli.WindowedSerde(topic.Key)
	if c.windowed = windowed; windowed == nil {
		inner = topic.Key
	} else if slices.ContainsFunc([]string{spec.Key, spec.Time}, func(name string) bool { return name == startColumn || name == endColumn }) {
		return c, fmt.Errorf("the columns %s and %s hold the window of the key; choose other names for ?key= and ?time=", startColumn, endColumn)
	}
	if c.key, err = decoderOf(inner); err != nil {
		err = fmt.Errorf("?key=: %w", err)
	}
	return c, err
}

// columns returns the key and time columns of a record, followed by the fields of its value. A tombstone has no fields.
func (c converter) columns(r *kgo.Record) ([]column, error) {
	row, err := c.addedColumns(r)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the key: %w", err)
	}
	if r.Value == nil {
		return row, nil
	}
	value, err := c.decodeValue(r)
	if err != nil {
		return nil, err
	}
	fields, err := fieldsOf(value)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the value: %w", err)
	}
	added := len(row)
	for _, field := range fields {
		i := slices.IndexFunc(row[:added], func(c column) bool { return c.name == field.name })
		switch {
		case i < 0:
			row = append(row, field)
		case c.keyIsField && field.name == c.spec.Key: // the key has another form for NULL and for 1.50
			row[i] = field
		case isSame(row[i].value, field.value): // as after --load, which leaves the key and time columns in the value
			row[i] = field
		default:
			return nil, fmt.Errorf("column %q would hold both %s and the value's %s; choose another name with ?key= or ?time=, or omit the option",
				field.name, cli.Brief(string(row[i].value), 60), cli.Brief(string(field.value), 60))
		}
	}
	return row, nil
}

func (c converter) decodeValue(r *kgo.Record) (json.RawMessage, error) {
	value, err := c.value(r.Value)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the value: %w", err)
	}
	return value, nil
}

func (c converter) addedColumns(r *kgo.Record) (row []column, err error) {
	if c.spec.Key != "" {
		key := window.Key[[]byte]{Key: r.Key}
		hasWindow := c.windowed != nil && r.Key != nil
		if hasWindow {
			if key, err = c.windowed.Decode(r.Key); err != nil {
				return nil, err
			}
			key.Key = append([]byte{}, key.Key...) // an empty key is not null
		}
		text, err := c.key(key.Key)
		if err != nil {
			return nil, err
		}
		if row = append(row, column{c.spec.Key, text}); hasWindow {
			row = append(row, timeColumn(startColumn, key.Span.Start()), timeColumn(endColumn, key.Span.End()))
		}
	}
	if c.spec.Time != "" {
		row = append(row, timeColumn(c.spec.Time, r.Timestamp))
	}
	return row, nil
}

func timeColumn(name string, t time.Time) column {
	return column{name, append(t.UTC().AppendFormat([]byte{'"'}, "2006-01-02T15:04:05.000Z"), '"')}
}

// isSame reports whether a field has the text of an added column, or the same time to the millisecond.
func isSame(added, field json.RawMessage) bool {
	a, b := jsonview.Text(added), jsonview.Text(field)
	if a == b {
		return true
	}
	at, aerr := time.Parse(time.RFC3339Nano, a)
	bt, berr := time.Parse(time.RFC3339Nano, b)
	return aerr == nil && berr == nil && at.UnixMilli() == bt.UnixMilli()
}

// fieldsOf returns the fields of a JSON object in order, or one column for any other value. It rejects a repeated name.
func fieldsOf(value json.RawMessage) (fields []column, err error) {
	if value[0] != '{' {
		return []column{{valueColumn, value}}, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	for d.PeekKind() != '}' {
		token, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		name := token.String()
		field, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		fields = append(fields, column{name, json.RawMessage(field.Clone())})
	}
	return fields, nil
}

// appendJSON appends the line of a record: its value or, if the spec adds columns, an object.
func (c converter) appendJSON(line []byte, r *kgo.Record) ([]byte, error) {
	if c.spec.Key == "" && c.spec.Time == "" {
		value, err := c.decodeValue(r)
		return append(append(line, value...), '\n'), err
	}
	row, err := c.columns(r)
	if err != nil {
		return nil, err
	}
	separator := byte('{')
	for _, col := range row {
		if line, err = jsontext.AppendQuote(append(line, separator), col.name); err != nil {
			return nil, err
		}
		line, separator = append(append(line, ':'), col.value...), ','
	}
	return append(line, "}\n"...), nil
}
