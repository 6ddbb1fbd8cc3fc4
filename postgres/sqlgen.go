package postgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/data/remedy"
)

// layout maps the fields of a row struct to a table's columns.
type layout struct {
	table    *table
	fields   []field // key fields first, then the version, then the rest
	key      int     // number of key fields; 0 for inserts
	version  bool
	nullKeys bool // NULL is a value of a key like any other

	ordering ordering
}

// order moves the key fields to the front, followed by the version field.
func (l *layout) order(t reflect.Type, o tableOptions) error {
	key, err := l.table.key(o.key)
	if err != nil {
		return err
	}
	first := key
	if o.version != "" {
		if l.version = true; slices.Contains(key, o.version) {
			return fmt.Errorf("column %s is part of the key and cannot be the version column; pass postgres.Newer a column "+
				"that increases with each change of a row", o.version)
		}
		first = append(slices.Clone(key), o.version)
	}
	for i, name := range first {
		at := slices.IndexFunc(l.fields, func(f field) bool { return f.column.Name == name })
		if at < 0 {
			return fmt.Errorf("row type %v has no field for column %s"+remedy.List(
				"add one",
				"identify rows by another unique index with postgres.Key",
			), t, name)
		}
		f := l.fields[at]
		l.fields = slices.Insert(slices.Delete(l.fields, at, at+1), i, f)
	}
	l.key = len(key)
	for _, f := range l.fields[l.key:] {
		if f.column.Identity { // an UPDATE cannot set it
			return generatedColumnError(t, f.column, l.table)
		}
	}
	return nil
}

// key returns the columns of the unique index that decides which row is replaced.
func (t *table) key(wanted []string) ([]string, error) {
	var deferrable, partial *unique
	for _, u := range t.uniques {
		switch {
		case wanted == nil && !u.Primary || wanted != nil && !sameSet(u.Columns, wanted):
		case u.Arbiter:
			return u.Columns, nil
		case u.Deferrable:
			deferrable = &u
		case u.Partial && u.Plain:
			partial = &u
		}
	}
	for _, name := range wanted {
		if t.column(name) == nil {
			return nil, fmt.Errorf("postgres.Key names column %s, but the columns are %s", name, t.names())
		}
	}
	switch {
	case deferrable != nil:
		kind := "UNIQUE"
		if deferrable.Primary {
			kind = "PRIMARY KEY"
		}
		return nil, fmt.Errorf("constraint %s is deferrable, which ON CONFLICT does not support; the table's owner can run:\n"+
			"ALTER TABLE %s DROP CONSTRAINT %s, ADD %s (%s);",
			deferrable.Name, t.name.quoted(), quoted(deferrable.Name), kind, quotedList(deferrable.Columns))
	case partial != nil:
		return nil, fmt.Errorf("there is no unique index on (%s) that covers all rows: index %s is partial, which "+
			"Upsert does not support"+remedy.List(
			"use postgres.Batch with ON CONFLICT (%[3]s) WHERE and the index's condition",
			"if the key is also unique among the rows that the index leaves out, the table's owner can run:\nCREATE UNIQUE INDEX ON "+
				"%[4]s (%[3]s);",
		), strings.Join(wanted, ", "), partial.Name, quotedList(wanted), t.name.quoted())
	case len(wanted) == 0:
		return nil, fmt.Errorf("no primary key"+remedy.List(
			"add one with ALTER TABLE %s ADD PRIMARY KEY (...)",
			"name the columns of a unique index with postgres.Key",
		), t.name.quoted())
	}
	return nil, fmt.Errorf("there is no unique index on (%s); the table's owner can run:\nCREATE UNIQUE INDEX ON %s (%s);",
		strings.Join(wanted, ", "), t.name.quoted(), quotedList(wanted))
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// deleteFields returns the number of leading fields that a deletion uses: the key and the version.
func (l *layout) deleteFields() int {
	if l.version {
		return l.key + 1
	}
	return l.key
}

// prepare selects each field's wire format, validates the column types and finds out how rows may be reordered.
func (l *layout) prepare(types *pgtype.Map) error {
	for i := range l.fields {
		if f := &l.fields[i]; !f.chooseFormat(types) {
			return fmt.Errorf("column %s of type %s is incompatible with field %s of type %v; %s",
				f.column.Name, f.column.Type, f.name, f.typ, l.table.typeAdvice(f))
		}
	}
	if l.version {
		f := &l.fields[l.key]
		f.text = f.text && !f.typ.Implements(valuerType) // versions are compared in binary format
		if f.text || !slices.Contains([]uint32{pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID,
			pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID}, f.column.OID) {
			return fmt.Errorf("version column %s has type %s, but must be an integer, date or timestamp, and so must field %s",
				f.column.Name, f.column.Type, f.name)
		}
	}
	l.ordering = l.findOrdering()
	return nil
}

// guarded is the condition on every data change: the position update succeeded. See DB.guard.
const guarded = "(SELECT count(*) FROM guard) = 1"

// values returns the expressions for the fields of row r.
func (l *layout) values() string {
	values := make([]string, len(l.fields))
	for i, f := range l.fields {
		values[i] = f.sql(fmt.Sprintf("r.c%d", i))
	}
	return strings.Join(values, ", ")
}

// insert returns the statement that inserts or upserts the rows of query.
func (l *layout) insert(query string) string {
	columns := make([]string, len(l.fields))
	for i, f := range l.fields {
		columns[i] = quoted(f.column.Name)
	}
	return fmt.Sprintf("INSERT INTO %s AS t (%s) OVERRIDING SYSTEM VALUE %s%s",
		l.table.name.quoted(), strings.Join(columns, ", "), query, l.conflict(columns))
}

// matches returns the condition under which row r deletes row t.
func (l *layout) matches(nulls nullPattern) string {
	var all []string
	for i, f := range l.fields[:l.deleteFields()] {
		column, value := "t."+quoted(f.column.Name), f.column.rounded(f.sql(fmt.Sprintf("r.c%d", i)))
		switch {
		case slices.Contains(nulls, i):
			all = append(all, column+" IS NULL")
		case i < l.key:
			all = append(all, column+" = "+value)
		default:
			all = append(all, older(column, value))
		}
	}
	return strings.Join(all, " AND ")
}

var typesWithPrecision = map[uint32]string{
	pgtype.TimestampOID: "timestamp", pgtype.TimestamptzOID: "timestamptz", pgtype.TimeOID: "time", pgtype.TimetzOID: "timetz",
}

// rounded returns an expression that rounds value as storing it would, so that it equals the stored value.
func (t *dataType) rounded(value string) string {
	scale, limited := t.scale()
	name := typesWithPrecision[t.OID]
	switch {
	case limited && t.OID == pgtype.NumericOID:
		return fmt.Sprintf("round(%s, %d)", value, scale)
	case name != "" && t.Modifier >= 0:
		return fmt.Sprintf("CAST(%s AS %s(%d))", value, name, t.Modifier)
	}
	return value
}

// conflict returns the ON CONFLICT clause.
func (l *layout) conflict(columns []string) string {
	if l.key == 0 {
		return ""
	}
	target := " ON CONFLICT (" + strings.Join(columns[:l.key], ", ") + ") DO "
	if l.key == len(columns) {
		return target + "NOTHING"
	}
	var sets []string
	for _, c := range columns[l.key:] {
		sets = append(sets, c+" = EXCLUDED."+c)
	}
	sql := target + "UPDATE SET " + strings.Join(sets, ", ")
	if l.version {
		sql += " WHERE " + older("t."+columns[l.key], "EXCLUDED."+columns[l.key])
	}
	return sql
}

// older returns a condition that version a is less than b or null.
func older(a, b string) string { return "(" + a + " < " + b + ") IS NOT FALSE" }

// source returns an unnest expression that turns n array parameters into rows r(c0, c1, ...).
func source(first, n int) string {
	params, names := make([]string, n), make([]string, n)
	for i := range n {
		params[i], names[i] = fmt.Sprintf("$%d", first+i), fmt.Sprintf("c%d", i)
	}
	return "unnest(" + strings.Join(params, ", ") + ") AS r(" + strings.Join(names, ", ") + ")"
}
