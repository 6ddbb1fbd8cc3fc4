package cdc

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// index is a unique index by which a table can be keyed.
type index struct {
	OID        uint32
	Columns    []keyColumn
	Deferrable bool // it is not checked after each row
}

type keyColumn struct {
	Name      string
	Number    int
	Type      string // SQL
	Collation string // a COLLATE clause, if the type has one
	Operators string // the schema of the operators that sort it
	Altered   uint32 // the last transaction that altered it

	BaseType uint32 // OID of Type
	Modifier int32
	Labels   []string // of an enum, in the order of their creation
}

func (i index) names() (names []string) {
	for _, k := range i.Columns {
		names = append(names, k.Name)
	}
	return names
}

func (i index) numbers() (numbers []int) {
	for _, k := range i.Columns {
		numbers = append(numbers, k.Number)
	}
	return numbers
}

// altered changes when a column of the index is altered in any way.
func (i index) altered() (sum uint32) {
	for _, k := range i.Columns {
		sum += k.Altered
	}
	return sum
}

// chooseKey sets t.key to the replica identity index, or else the primary key. With REPLICA IDENTITY FULL, the log has the old values
// of any unique index, so the table keeps the key of its state, or takes that of the other partitions in its topic. Both may be nil.
func (t *table) chooseKey(state *tableState, partitions []string) {
	t.key = index{}
	if len(t.Indexes) == 0 {
		return
	}
	kept := slices.IndexFunc(t.Indexes, func(i index) bool {
		if state != nil {
			return !i.Deferrable && slices.Equal(i.numbers(), state.KeyNumbers)
		}
		return !i.Deferrable && slices.Equal(i.names(), partitions)
	})
	if t.key = t.Indexes[0]; t.Full && kept >= 0 {
		t.key = t.Indexes[kept]
	}
}

// checkKey returns an error if the table's changes cannot be keyed, unless it has no key and needs none.
func (t *table) checkKey(optional bool) error {
	const otherwise = "remove the table from the publication"
	switch {
	case t.isKeyless() && optional:
	case t.isKeyless():
		return stop("table %s has no primary key"+remedy.List(
			"add one",
			"set REPLICA IDENTITY USING INDEX, with a unique index of NOT NULL columns",
			"to capture it as an append-only stream, add %s to Options.Keyless or CDC_KEYLESS",
			otherwise,
		), t.SQLName, t.Name)
	case t.key.Deferrable: // SET id = id + 1 would write a row, and then the tombstone of the row that had its key
		return stop("the primary key of table %s is DEFERRABLE, so two rows can have one key during a transaction%s",
			t.SQLName, remedy.List("make it NOT DEFERRABLE", otherwise))
	case findColumns(t.Columns, t.key.names()) == nil:
		return stop("the log lacks a key column of table %s (%s), because it is generated or not in the column list%s",
			t.SQLName, strings.Join(t.key.names(), ", "), remedy.List("publish it", otherwise))
	}
	return nil
}

// findKey returns the indexes of the columns that have the key of a table's records, or nil if it cannot tell, or if the log does not
// report every change of them. current is a definition that is not older than r, or nil for a table that has left its topic.
func (r *relation) findKey(state *tableState, current *table) (key []int) {
	if state.isKeyless() {
		return []int{}
	}
	if current == nil {
		if key = findColumns(r.columns, state.Renamed); key == nil {
			key = findColumns(r.columns, state.Key)
		}
	} else {
		for i, k := range current.key.Columns {
			key = append(key, r.locate(state.Key[i], k, current))
		}
	}
	if key == nil || slices.Contains(key, -1) {
		return nil
	}
	// With REPLICA IDENTITY FULL all columns are identifying. With NOTHING or without a key none is, but PostgreSQL then allows only inserts.
	if r.identity == 'f' || !slices.ContainsFunc(r.columns, func(c column) bool { return c.identifying }) {
		return key
	}
	for i, c := range r.columns {
		if c.identifying != slices.Contains(key, i) {
			return nil
		}
	}
	return key
}

// locate returns the index of the key column k, whose name in the log was last earlier, or -1.
//
// Names alone are not enough, because another column can take over the name of a renamed one. The log has no attnums, but lists the
// columns in their order. A new column comes last, so the index of a column only decreases, as columns before it are dropped: it is
// between the current index and attnum - 1. Usually that leaves one candidate. Otherwise the name decides, and then the type.
func (r *relation) locate(earlier string, k keyColumn, current *table) int {
	columns := r.columns[:min(k.Number, len(r.columns))]
	if i := slices.IndexFunc(columns, func(c column) bool { return c.Name == k.Name }); i >= 0 && earlier == k.Name {
		return i // even if the column has replaced another of that name, or the column list has changed
	}
	now := slices.IndexFunc(current.Columns, func(c column) bool { return c.Number == k.Number })
	var candidates []int
	for i := now; i < len(columns); i++ {
		candidates = append(candidates, i)
	}
	for _, fits := range []func(column) bool{
		func(c column) bool { return c.Name == earlier || c.Name == k.Name },
		func(c column) bool { return c.Type == current.Columns[now].Type },
	} {
		if fitting := slices.DeleteFunc(slices.Clone(candidates), func(i int) bool { return !fits(columns[i]) }); len(fitting) > 0 {
			candidates = fitting
		}
	}
	if len(candidates) != 1 {
		return -1
	}
	return candidates[0]
}
