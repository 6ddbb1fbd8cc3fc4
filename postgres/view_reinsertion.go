package postgres

import (
	"fmt"
	"slices"
	"strings"
)

// A SQL view sends only the latest row of each key. If two rows have exchanged a value of another unique index, the step that has freed
// the value is missing, and no order of updates is valid. Such rows are deleted and inserted again in one statement, with the values that
// they had in the table's other columns.

const exclusionViolation = "23P01"

// canReinsert reports whether deleting a row and inserting it again has no effect on other tables.
func (l *layout) canReinsert() bool {
	t := l.table
	return l.key > 0 && !t.Referenced && !t.Triggers && !t.PerStatement
}

// isConflict reports whether a row has collided with another one.
func isConflict(err error) bool {
	return hasCode(err, uniqueViolation) || hasCode(err, exclusionViolation)
}

// reinsertion returns the statement that writes the batch in this way.
func (b *batch) reinsertion() statement {
	rows, removed := b.coalesce()
	s, condition := b.deletion(rows, removed)
	var columns, equalities []string
	for i, f := range b.fields {
		columns = append(columns, quoted(f.column.Name))
		if i < b.key { // unlike sameKey, this can use the index; a row with NULL in its key is updated in place
			equalities = append(equalities, "t."+columns[i]+" = w."+columns[i])
		}
	}
	with, insert := b.reinsert(strings.Join(equalities, " AND "))
	s.with += fmt.Sprintf(", wanted (%s) AS (SELECT %s FROM %s WHERE %s), %s, written AS (%s)",
		strings.Join(columns, ", "), b.values(), source(guardParams+1, len(b.fields)), condition, with, insert)
	return s
}

// reinsert returns the common table expressions that replace each stored row t by the row w of "wanted" that matches it, and the statement
// that then writes the other rows of "wanted".
func (l *layout) reinsert(matches string) (with, insert string) {
	var columns, values []string
	for _, c := range l.table.columns {
		from := "t."
		if slices.ContainsFunc(l.fields, func(f field) bool { return f.column.Name == c.Name }) {
			from = "w."
		}
		if !c.Computed {
			columns, values = append(columns, quoted(c.Name)), append(values, from+quoted(c.Name))
		}
	}
	const afterAll = "(SELECT count(*) FROM moved) >= 0"
	with = fmt.Sprintf("moved AS (DELETE FROM %s AS t USING wanted AS w WHERE %s RETURNING %s), "+
		"returned AS (INSERT INTO %[1]s (%[4]s) OVERRIDING SYSTEM VALUE SELECT * FROM moved WHERE %s)",
		l.table.name.quoted(), matches, strings.Join(values, ", "), strings.Join(columns, ", "), afterAll)
	others := "SELECT * FROM wanted AS w WHERE " + afterAll + " AND NOT EXISTS (SELECT FROM moved AS t WHERE " + matches + ")"
	return with, l.insert(others)
}
