package debezium

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"sync"
	"time"
)

// units has the scale or time unit of each column whose field receives only Debezium's count. The program assumes one unit for such a
// field, so it must not change.
type units map[string]string

// unitsHeader carries rowUnits through the repartition topic, as JSON.
const unitsHeader = "debezium-units"

type rowUnits struct {
	Current units `json:"current"`
	Earlier units `json:"earlier,omitempty"` // where the writing process has read another unit first
}

// A unitFinder finds the units of events. It is shared by the tasks of a process.
type unitFinder struct {
	key, row reflect.Type
	first    sync.Map // the first unit of each column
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
		if unit := lostUnit(field, key.schema.field(column), &key); unit != "" {
			found[column] = unit
		}
	}
	if row.object == nil {
		return found
	}
	for i := range row.schema.Fields {
		column := &row.schema.Fields[i]
		if unit := lostUnit(fieldType(f.row, column.Field), column, &row); unit != "" {
			found[column.Field] = unit
		}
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

// lostUnit returns the unit of a column if convert passes the column to its field without applying it, and otherwise "".
func lostUnit(field reflect.Type, column *schema, in *rawObject) string {
	if field == nil {
		return ""
	}
	field, s := elementType(field), column
	for s.Items != nil {
		s = s.Items
	}
	var isLost bool
	switch {
	case s.Name != decimalSchema && s.unit() != plainNumber:
		isLost = field != reflect.TypeFor[time.Time]()
	case field == reflect.TypeFor[big.Rat](), field == reflect.TypeFor[json.Number]():
	case isOpaque(field): // with decimal.format=NUMERIC, it gets a number instead of Base64
		isLost = s.Name == decimalSchema && bytes.ContainsRune(in.column(column.Field), '"')
	default: // a string gets the digits of a plain number, but the Base64 of a decimal
		isLost = isBytes(field) || field.Kind() == reflect.String
	}
	if !isLost {
		return ""
	}
	return s.unit()
}
