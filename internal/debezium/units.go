package debezium

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// units has the scale or time unit of each column whose field can receive Debezium's bare count. The program assumes one unit for such a
// field, so it must not change. "" stands for a column without one, such as a BIGINT that may become a TIMESTAMP.
//
// A key is a prefix and the column's name. Scales and time units are apart, because a field can get a type that applies only one of them.
type units map[string]string

const scalePrefix, timePrefix = "s:", "t:"

// unitsHeader carries rowUnits through the repartition topic, as JSON.
const unitsHeader = "debezium-units"

type rowUnits struct {
	Current units `json:"current"`
	Earlier units `json:"earlier,omitempty"` // where the writing process has read another unit first
}

// A unitFinder finds the units of events. It is shared by the tasks of a process.
type unitFinder struct {
	key, row reflect.Type
	first    sync.Map // for each key of units, the unit that a task has stored, or else the first that was read
}

// header returns the value of unitsHeader for an event, or nil.
func (f *unitFinder) header(key, row rawObject) []byte {
	if len(key.schema.Fields) == 0 && len(row.schema.Fields) == 0 {
		return nil
	}
	found := f.find(key, row)
	if len(found) == 0 {
		return nil
	}
	earlier := units{}
	for column, unit := range found {
		if first, _ := f.first.LoadOrStore(column, unit); first != unit {
			earlier[column] = first.(string)
		}
	}
	header, _ := json.Marshal(rowUnits{found, earlier})
	return header
}

func (f *unitFinder) find(key, row rawObject) units {
	found := units{}
	if len(key.schema.Fields) == 0 { // keys have a converter of their own, which may write no schemas
		key.schema = row.schema
	}
	for column := range key.columns {
		field := f.key
		if hasColumns(f.key) {
			field = fieldType(f.key, column)
		}
		found.add(field, key.schema.field(column), &key)
	}
	if row.object == nil {
		return found
	}
	for i := range row.schema.Fields {
		column := &row.schema.Fields[i]
		found.add(fieldType(f.row, column.Field), column, &row)
	}
	return found
}

// fieldType returns the type that receives a column of a row or key, or nil. An opaque type may read any column.
func fieldType(object reflect.Type, column string) reflect.Type {
	for object.Kind() == reflect.Pointer {
		object = object.Elem()
	}
	switch {
	case isOpaque(object):
		return object
	case object.Kind() == reflect.Struct, object.Kind() == reflect.Map:
		return memberType(object, column)
	}
	return nil
}

// isOpaque reports whether a type does not show which JSON it expects.
func isOpaque(t reflect.Type) bool { return t.Kind() == reflect.Interface || decodesItself(t) }

// elementType returns a type without its pointers and lists.
func elementType(t reflect.Type) reflect.Type {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array}, t.Kind()) && !isBytes(t) && !decodesItself(t) {
		t = t.Elem()
	}
	return t
}

// add adds the units of a column that convert does not apply for its field.
func (u units) add(field reflect.Type, column *schema, in *rawObject) {
	if field == nil || column == noSchema {
		return
	}
	field, s := elementType(field), column
	for s.Items != nil {
		s = s.Items
	}
	scale, timeUnit := "", s.unit()
	if s.Name == connecttype.Decimal {
		scale, timeUnit = s.unit(), ""
	}
	switch {
	case field == reflect.TypeFor[time.Time](), field.Kind() == reflect.Bool:
	case field == reflect.TypeFor[big.Rat](), field == reflect.TypeFor[json.Number]():
		u[timePrefix+column.Field] = timeUnit
	case isOpaque(field) && (s.Type == "string" || s.Type == "bytes"): // it can tell text from a count, as when a timestamp gains a zone
		if scale == "" || bytes.ContainsRune(in.column(column.Field), '"') { // with decimal.format=NUMERIC, it gets a number
			u[scalePrefix+column.Field] = scale
		}
	case isOpaque(field):
		u[timePrefix+column.Field] = timeUnit
	case isBytes(field), field.Kind() == reflect.String: // these get the Base64 of a decimal, and reject a count of time
		u[scalePrefix+column.Field] = scale
	default:
		u[timePrefix+column.Field] = timeUnit
	}
}
