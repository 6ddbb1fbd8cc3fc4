package cdc

import (
	"fmt"
	"slices"
	"strings"
)

// identityObstacles are the reasons for which PostgreSQL would reject the updates and deletes of a table with REPLICA IDENTITY FULL.
// It accepts the ALTER TABLE regardless, so advice that ignores them would stop the application.
type identityObstacles struct {
	ColumnLists []string // publications that have a column list for the table
	Virtual     []string // its virtual generated columns
	Ungenerated []string // publications that omit its stored generated columns, from PostgreSQL 18 on
}

// needChoice reports whether the obstacles can be removed only by giving up something.
func (o identityObstacles) needChoice() bool { return len(o.ColumnLists)+len(o.Virtual) > 0 }

// omissibleColumns returns the columns whose values an UPDATE can omit from the log.
func (t *table) omissibleColumns() (names []string) {
	if len(t.NotFull) == 0 || t.isKeyless() { // PostgreSQL rejects the updates of a table without a key, unless it has FULL
		return nil
	}
	for _, c := range t.Columns {
		if c.Large && !c.excluded && !slices.Contains(t.key.numbers(), c.Number) {
			names = append(names, c.Name)
		}
	}
	return names
}

// toastRemedy says how to get all values of an updated row into the log. It ends with the semicolon of a statement.
func (t *table) toastRemedy() string {
	var statements, conditions []string
	for _, name := range t.Obstacles.Ungenerated {
		statements = append(statements, "ALTER PUBLICATION "+quoteIdentifier(name)+" SET (publish_generated_columns = stored);")
	}
	for _, name := range t.NotFull {
		statements = append(statements, "ALTER TABLE "+name+" REPLICA IDENTITY FULL;")
	}
	run := "run " + strings.Join(statements, " ")
	if !t.Obstacles.needChoice() {
		return run
	}
	if names := t.Obstacles.ColumnLists; len(names) > 0 {
		conditions = append(conditions, "remove its column list from publication "+strings.Join(names, " and "))
	}
	if names := t.Obstacles.Virtual; len(names) > 0 {
		conditions = append(conditions, "drop its virtual generated column "+strings.Join(names, " and "))
	}
	return fmt.Sprintf("publish the table without its large columns (%s), or %s, and only then %s",
		strings.Join(t.omissibleColumns(), ", "), strings.Join(conditions, ", "), run)
}

// setLogged returns the statement that makes a partition logged, after a space. The obstacles apply to it only from then on.
func (t *table) setLogged(p part) string {
	hasObstacles := t.Obstacles.needChoice() || len(t.Obstacles.Ungenerated) > 0
	if p.Full && hasObstacles {
		return " ALTER TABLE " + p.SQLName + " REPLICA IDENTITY DEFAULT, SET LOGGED;"
	}
	return " ALTER TABLE " + p.SQLName + " SET LOGGED;"
}
