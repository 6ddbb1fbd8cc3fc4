package postgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// layout maps the fields of a row struct to a table's columns.
type layout struct {
	table   *table
	fields  []field // key fields first, then the version, then the rest
	key     int     // number of key fields; 0 for inserts
	version bool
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
			return fmt.Errorf("column %s is part of the key and cannot be the version column", o.version)
		}
		first = append(slices.Clone(key), o.version)
	}
	for i, name := range first {
		at := slices.IndexFunc(l.fields, func(f field) bool { return f.column.Name == name })
		if at < 0 {
			return fmt.Errorf("row type %v has no field for column %s", t, name)
		}
		f := l.fields[at]
		l.fields = slices.Insert(slices.Delete(l.fields, at, at+1), i, f)
	}
	l.key = len(key)
	return nil
}

// key returns the columns of the unique index that decides which row is replaced.
func (t *table) key(wanted []string) ([]string, error) {
	for _, u := range t.uniques {
		if wanted == nil && u.Primary || wanted != nil && sameSet(u.Columns, wanted) {
			return u.Columns, nil
		}
	}
	if wanted == nil {
		return nil, fmt.Errorf("no primary key; add one, or name the columns of a unique index with postgres.Key")
	}
	return nil, fmt.Errorf("there is no unique index on (%s)", strings.Join(wanted, ", "))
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

// chooseFormats selects each field's wire format and validates the column types.
func (l *layout) chooseFormats(types *pgtype.Map) error {
	for i := range l.fields {
		if err := l.fields[i].chooseFormat(types); err != nil {
			return err
		}
	}
	if !l.version {
		return nil
	}
	f := l.fields[l.key]
	if f.text || !slices.Contains([]uint32{pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID,
		pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID}, f.column.OID) {
		return fmt.Errorf("version column %s has type %s, but must be an integer, date or timestamp", f.column.Name, f.column.Type)
	}
	return nil
}

// guarded is the condition on every data change: the position update succeeded. See DB.guard.
const guarded = "(SELECT count(*) FROM guard) = 1"

// with returns the common table expressions that modify the table if the guard succeeds. Parameters are numbered from
// first: one array per field of the new rows, then one per field of the deletions.
func (l *layout) with(first int) string {
	var sql strings.Builder
	columns, values := make([]string, len(l.fields)), make([]string, len(l.fields))
	for i, f := range l.fields {
		columns[i], values[i] = quoted(f.column.Name), f.sql(fmt.Sprintf("r.c%d", i))
	}
	condition := guarded
	if l.key > 0 {
		// Delete first, because a later record may reinsert the row.
		fmt.Fprintf(&sql, ", removed AS (DELETE FROM %s AS t USING %s WHERE %s AND %s RETURNING 1)",
			l.table.name.quoted(), source(first+len(l.fields), l.deleteFields()), condition, strings.Join(l.matches(columns, values), " AND "))
		condition += " AND (SELECT count(*) FROM removed) >= 0"
	}
	fmt.Fprintf(&sql, ", written AS (INSERT INTO %s AS t (%s) SELECT %s FROM %s WHERE %s%s)", l.table.name.quoted(),
		strings.Join(columns, ", "), strings.Join(values, ", "), source(first, len(l.fields)), condition, l.conflict(columns))
	return sql.String()
}

// matches are the conditions under which a row is deleted.
func (l *layout) matches(columns, values []string) []string {
	var all []string
	for i := range l.key {
		all = append(all, "t."+columns[i]+" = "+values[i])
	}
	if l.version {
		all = append(all, older("t."+columns[l.key], values[l.key]))
	}
	return all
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
