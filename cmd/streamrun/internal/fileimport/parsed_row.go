package fileimport

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// A row is the parsed input for one record. Its value is a JSON value (nil, bool, string, json.Number, []any, object),
// a cell, or a decoded MessagePack value.
type row struct {
	line     int
	value    any
	raw      []byte // original bytes, if usable as a record value
	parseErr error  // if set, raw is loaded unchanged

	passThrough bool // raw already matches the job's type; value holds only the key and timestamp
}

// An object is a list of named values in file order.
type object []member

type member struct {
	name  string
	value any
}

// A cell is the text of a CSV field whose type is not yet determined.
type cell string

// A rowReader iterates over the rows of a file. next returns io.EOF after the last row.
type rowReader interface {
	next() (row, error)
}

// find returns the last member with the given name. If there is no exact match, it ignores case and surrounding spaces.
func (o object) find(name string) (any, bool) {
	for _, m := range slices.Backward(o) {
		if m.name == name {
			return m.value, true
		}
	}
	for _, m := range slices.Backward(o) {
		if sameName(m.name, name) {
			return m.value, true
		}
	}
	return nil, false
}

func sameName(a, b string) bool { return strings.EqualFold(strings.TrimSpace(a), strings.TrimSpace(b)) }

func (o object) names() (list []string) {
	for _, m := range o {
		list = append(list, m.name)
	}
	return list
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) { return o.appendJSON(nil) }

func (o object) appendJSON(b []byte) ([]byte, error) {
	b = append(b, '{')
	for i, m := range o {
		if i > 0 {
			b = append(b, ',')
		}
		var err error
		if b, err = appendJSON(b, m.name); err != nil {
			return nil, err
		}
		if b, err = appendJSON(append(b, ':'), m.value); err != nil {
			return nil, err
		}
	}
	return append(b, '}'), nil
}

// appendJSON appends the JSON encoding of v, with fast paths for simple strings and numbers.
func appendJSON(b []byte, v any) ([]byte, error) {
	switch v := v.(type) {
	case object:
		return v.appendJSON(b)
	case json.Number:
		if isSimple(string(v)) {
			return append(b, v...), nil
		}
	case string:
		if !strings.ContainsFunc(v, func(r rune) bool { return r < ' ' || strings.ContainsRune("\"\\<>&\u2028\u2029\ufffd", r) }) {
			return append(append(append(b, '"'), v...), '"'), nil
		}
	}
	text, err := json.Marshal(v)
	return append(b, text...), err
}

// formatNames joins up to 30 column names for a message.
func formatNames(names []string) string {
	const most = 30
	if len(names) == 0 {
		return "none"
	}
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
