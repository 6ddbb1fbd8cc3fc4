package debezium

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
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

// A unitFinder finds the units of rows. It is shared by the tasks of a process.
type unitFinder struct {
	readers []reflect.Type // into which columns are read
	first   sync.Map       // the first unit of each column
}

// header returns the value of unitsHeader for a row, or nil.
func (f *unitFinder) header(row []byte, s *schema) []byte {
	found := f.find(row, s)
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

func (f *unitFinder) find(row []byte, s *schema) units {
	found := units{}
	for i := range s.Fields {
		name, element := s.Fields[i].Field, &s.Fields[i]
		for element.Items != nil {
			element = element.Items
		}
		unit := element.unit()
		if unit == "" {
			continue
		}
		for _, reader := range f.readers {
			if field := elementType(reader, name); field != nil && losesUnit(field, element, row, name) {
				found[name] = unit
			}
		}
	}
	return found
}

// elementType returns the type of a struct's field for a column, without pointers and lists, or nil.
func elementType(reader reflect.Type, column string) reflect.Type {
	for reader.Kind() == reflect.Pointer {
		reader = reader.Elem()
	}
	if reader.Kind() != reflect.Struct {
		return nil
	}
	t := memberType(reader, column)
	for t != nil && !decodesItself(t) && slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array}, t.Kind()) {
		if isBytes(t) {
			break
		}
		t = t.Elem()
	}
	return t
}

// losesUnit reports whether convert passes a column to its field without applying the unit.
func losesUnit(field reflect.Type, s *schema, row []byte, column string) bool {
	switch {
	case s.Name != decimalSchema:
		return field != reflect.TypeFor[time.Time]()
	case field == reflect.TypeFor[big.Rat](), field == reflect.TypeFor[json.Number]():
		return false
	case decodesItself(field), field.Kind() == reflect.Interface: // with decimal.format=NUMERIC, these get a number instead of Base64
		var columns map[string]json.RawMessage
		return json.Unmarshal(row, &columns) == nil && bytes.ContainsRune(columns[column], '"')
	}
	return isBytes(field) || field.Kind() == reflect.String
}

const unitsVariable = "units"

// A unitCheck rejects the rows whose units differ from the first that its task has accepted. If the task has none, as in a small
// table, it relies on what the writer of the row has read.
type unitCheck[K any] struct {
	store    string
	first    *state.Map[K, units] // by the key of the row that introduced them, with which they move if the partition count changes
	accepted string               // the last header that has passed
}

func newUnitCheck[K any](op *stream.Operator, store string) *unitCheck[K] {
	return &unitCheck[K]{store: store, first: op.TaskMap[K, units](unitsVariable)}
}

func (c *unitCheck[K]) check(key K, header []byte) error {
	if len(header) == 0 || string(header) == c.accepted {
		return nil
	}
	var row rowUnits
	if err := json.Unmarshal(header, &row); err != nil {
		return fmt.Errorf("invalid header %s: %w", unitsHeader, err)
	}
	added := maps.Clone(row.Current)
	for _, first := range c.first.All() {
		for _, column := range slices.Sorted(maps.Keys(first)) {
			if unit, ok := row.Current[column]; ok && unit != first[column] {
				return c.changed(column, first[column], unit)
			}
			delete(added, column)
		}
	}
	for _, column := range slices.Sorted(maps.Keys(added)) {
		if earlier, ok := row.Earlier[column]; ok {
			return c.changed(column, earlier, added[column])
		}
	}
	if len(added) > 0 {
		earlier, _ := c.first.Get(key)
		maps.Copy(added, earlier)
		c.first.Put(key, added)
	}
	c.accepted = string(header)
	return nil
}

func (c *unitCheck[K]) changed(column, from, to string) error {
	return stream.Permanent(fmt.Errorf("column %s has changed from %s to %s, which the type of its field cannot show. Let the job pass "+
		"these events with the error policy Skip or DeadLetter. Then make the field a *big.Rat, json.Number or time.Time"+remedy.List(
		"read the topic again with top.Backfill(%q, REVISION)",
		"migrate the stored rows, and take a new snapshot",
	), column, from, to, c.store))
}
