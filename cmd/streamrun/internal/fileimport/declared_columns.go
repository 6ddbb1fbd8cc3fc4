package fileimport

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/describe"
)

// notAvailable is how R and many public data sets write a missing value.
const notAvailable = "NA"

// declared returns the columns that the topic's serde declares, as that of a SQL table does, or nil.
func (f *file) declared() *describe.Columns {
	if f.topic.Takes == nil {
		return nil
	}
	return f.topic.Takes.Columns
}

// completeDeclared sets the value of a record for a topic with declared columns, and its key and time unless the user has named others.
func (f *file) completeDeclared(record *kgo.Record, r row, columns object) error {
	values, err := f.declaredValues(columns)
	if err == nil && f.spec.Key == "" {
		record.Key, err = primaryKey(f.declared(), values)
	}
	if name := f.declared().Time; err == nil && name != "" && f.spec.Time == "" {
		v, _ := values.find(name)
		if at, ok := v.(time.Time); !ok {
			err = fmt.Errorf("column %s is the event time, but is missing or NULL", name)
		} else if at.Unix() >= 0 { // Kafka has no earlier timestamps, and the job reads the column
			record.Timestamp = at
		}
	}
	if err == nil {
		record.Value, err = encode("json", values, nil, false)
		return err
	}
	if _, ambiguous := errors.AsType[*ambiguityError](err); ambiguous || errors.Is(err, errRescan) || r.raw == nil || f.isMsgpack {
		return err
	}
	f.countInvalid(r.line, err)
	record.Value = r.raw
	if f.spec.Key == "" { // the job may accept more than the loader does, such as an infinite date
		record.Key, _ = primaryKey(f.declared(), values)
	}
	return nil
}

// declaredValues converts the columns of a row, and gives them the job's spelling. It returns those that are valid even after an error.
func (f *file) declaredValues(columns object) (values object, first error) {
	shape := f.declared().Shape
	for _, m := range columns {
		var err error
		if i := fieldIndex(shape, m.name); i >= 0 {
			m.name = shape.Fields[i].Name
			m.value, err = f.declaredValue(m.value, shape.Fields[i])
		} else if !f.isNull(m.value) { // another table of the topic may read it
			m.value, err = f.coercer.coerce(m.value, nil, m.name)
		} else {
			continue
		}
		if err != nil && (first == nil || errors.Is(err, errRescan)) {
			first = columnError(m.name, err)
		}
		if err == nil && m.value != (absent{}) {
			values = append(values, m)
		}
	}
	return values, first
}

func (f *file) isNull(v any) bool {
	c, ok := v.(cell)
	return ok && (f.spec.None == nil && (c == "" || c == notAvailable) || slices.Contains(f.spec.None, string(c)))
}

func (f *file) declaredValue(v any, field describe.Field) (any, error) {
	switch c, isCell := v.(cell); {
	case f.isNull(v):
		if c == notAvailable && f.spec.None == nil && field.Shape != nil && field.Shape.Kind == describe.Text {
			f.nullText = first(f.nullText, occurrence{f.coercer.line, field.Name})
		}
		return nil, nil
	case field.Shape == nil && isCell && c != "":
		var p parser
		parsed, err := p.parse([]byte(c))
		if err != nil {
			return nil, fmt.Errorf("%q is not valid JSON; write text in double quotes", c)
		}
		return parsed, nil
	case field.Shape != nil && field.Shape.Kind == describe.Time:
		return f.declaredTime(v, field)
	}
	return f.coercer.coerce(v, field.Shape, field.Name)
}

// declaredTime returns a time in UTC. For a column without a zone, it has the clock reading that the file shows.
func (f *file) declaredTime(v any, field describe.Field) (any, error) {
	_, isNumber := v.(json.Number)
	if p := f.coercer.timeParser(field.Name); isNumber && !p.explicitUnit { // as the job would read the same JSON from Kafka
		p.unit, p.explicitUnit = time.Millisecond, true
	}
	converted, err := f.coercer.coerce(v, field.Shape, field.Name)
	at, ok := converted.(time.Time)
	if !ok || err != nil {
		return converted, err
	}
	if f.declared().Zoneless[field.Name] != "" {
		if _, isInstant := v.(time.Time); isInstant || plain.MatchString(formatValue(v)) {
			at = at.In(f.spec.Zone)
		}
		_, offset := at.Zone()
		at = at.Add(time.Duration(offset) * time.Second)
	}
	return at.UTC(), nil
}
