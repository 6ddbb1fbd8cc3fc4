package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// processedConstraint is a constraint or unique index of the table of processed events or one of its child tables.
type processedConstraint struct {
	Schema, Table, Name string
	Columns             []string
}

// fault returns a transient error if err came from the table of processed events and no record caused it, and otherwise nil.
// The result does not wrap err, because classifyWriteError would blame the records for it.
func (l *processedLayout) fault(err error) error {
	e := serverError(err)
	if e == nil || e.Code[:2] != "23" || isMissingPartition(e) {
		return nil
	}
	if e.DataTypeName != "" {
		if !l.isFixedDomain(e.DataTypeName) {
			return nil
		}
	} else if !slices.Contains(l.tables, [2]string{e.SchemaName, e.TableName}) {
		return nil
	}
	var columns []string
	for _, c := range l.constraints {
		if c.Schema == e.SchemaName && c.Table == e.TableName && c.Name == e.ConstraintName {
			columns = c.Columns
		}
	}
	fromRecord, fromServer, identifies := false, false, e.Code == uniqueViolation
	for _, name := range columns {
		role := l.roleOf(name)
		fromRecord, fromServer = fromRecord || role > consumerColumn, fromServer || role < 0
		identifies = identifies && role >= 0 && role <= eventColumn
	}
	switch {
	case identifies && slices.Contains(columns, l.definitions[eventColumn].Name):
		return fmt.Errorf("a concurrent transaction already recorded the same event ID: %v", err)
	case fromRecord && !fromServer:
		return nil
	}
	remedy := "writes resume once the table's constraint or default is corrected"
	for _, c := range l.all {
		if e.Code == uniqueViolation && c.Sequence != "" && slices.Contains(columns, c.Name) {
			remedy = fmt.Sprintf("sequence %s returns values that column %s already holds; advance it with:\nSELECT setval(%s, max(%s)) FROM %s;",
				c.Sequence, c.Name, literal(c.Sequence), quoted(c.Name), l.name.quoted())
		}
	}
	return fmt.Errorf("table %s cannot store processed events: %v; %s", l.name, &detailedError{err}, remedy)
}

// roleOf returns the role of a column, or -1 if the server fills it in.
func (l *processedLayout) roleOf(name string) int {
	return slices.IndexFunc(l.definitions[:], func(c processedColumn) bool { return c.Name == name })
}

// isFixedDomain reports whether the table uses the domain, and only for values that do not come from records.
func (l *processedLayout) isFixedDomain(name string) (used bool) {
	for _, c := range l.all {
		if c.Domain == name {
			if l.roleOf(c.Name) > consumerColumn {
				return false
			}
			used = true
		}
	}
	return used
}

// checkSequences returns a permanent error if a sequence has outgrown its column. The server's error for that names no table
// and looks like a record's fault, but the engine runs this check before it blames a record.
func (l *processedLayout) checkSequences(ctx context.Context, conn *pgx.Conn) error {
	if l.plain && !slices.ContainsFunc(l.all, func(c processedColumn) bool { return c.Sequence != "" }) {
		return nil
	}
	t, err := readTable(ctx, conn, l.name)
	if err != nil {
		return err
	}
	sequences, err := (&layout{table: t}).readSequences(ctx, conn)
	if err != nil {
		return err
	}
	for _, s := range sequences {
		if err := s.checkRoom(t); err != nil && l.roleOf(s.Column) < 0 {
			return stream.Permanent(fmt.Errorf("table %s cannot store processed events: %w", l.name, err))
		}
	}
	return nil
}
