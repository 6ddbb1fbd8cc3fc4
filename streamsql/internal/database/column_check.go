package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// sampleRows limits the search for evidence, which every start repeats.
const sampleRows = 10_000

// A columnCheck decides on the doubts about the columns of one database.
//
// A table that is not captured yet is refused for any doubt, because nothing depends on its job. Otherwise the job may have been right
// with its data so far, and is refused only if the database shows a value for which it is wrong.
type columnCheck struct {
	conn    *pgx.Conn
	tables  map[*plan.Table]sourceTable
	warn    func(t *plan.Table, message string)
	answers map[string]bool // by query and constants
}

// table returns the reasons to refuse a table, and warns of its other doubts. Columns that do not fit are left to sourceTable.compare.
func (c *columnCheck) table(ctx context.Context, t *plan.Table, isNew bool) (problems []error, _ error) {
	for i, declaration := range t.Columns {
		column := c.tables[t].column(declaration)
		if declaration.Generated || column.Name == "" || !column.isReadableAs(declaration.Type.Kind) || !t.IsRead(i) {
			continue
		}
		for _, f := range c.findings(t, i, column) {
			verdict, err := c.examine(ctx, t, column, f.doubt, isNew)
			isRepeated := slices.ContainsFunc(problems, func(p error) bool { return p.Error() == f.err.Error() })
			switch {
			case err != nil:
				return nil, err
			case verdict == suspected:
				c.warn(t, f.err.Error())
			case verdict == refused && !isRepeated:
				problems = append(problems, f.err)
			}
		}
	}
	return problems, nil
}

// A finding is a doubt with its message.
type finding struct {
	*doubt
	err error
}

func (c *columnCheck) findings(t *plan.Table, i int, column sourceColumn) (all []finding) {
	add := func(d *doubt, at plan.Position, subject string) {
		if d != nil {
			all = append(all, finding{d, d.errorAt(at, subject, t, column)})
		}
	}
	add(roundingDoubt(t.Columns[i].Type, column), t.At, t.Owner.Name+" reads")
	for _, use := range t.Uses[i] {
		u := columnUse{Use: use, column: column, kind: t.Columns[i].Type.Kind}
		for _, peer := range use.Peers {
			if table, ok := c.tables[peer.Table]; ok {
				u.peers = append(u.peers, table.column(peer.Table.Columns[peer.Column]))
			}
		}
		if u.kind != value.JSONB { // it has only operators of its own
			add(u.doubt(), use.At, u.describe())
		}
	}
	return all
}

func (d *doubt) errorAt(at plan.Position, subject string, t *plan.Table, column sourceColumn) error {
	return at.Errorf("%s column %s of %s, which has type %s, and can get another result than the database, because %s; %s",
		subject, column.Name, t.Captured, column.Type, d.cause, d.remedy)
}

type verdict uint8

const (
	agrees verdict = iota
	suspected
	refused
)

func (c *columnCheck) examine(ctx context.Context, t *plan.Table, column sourceColumn, d *doubt, isNew bool) (verdict, error) {
	if d.applies != "" {
		if applies, err := c.ask(ctx, d.applies, d.constants); !applies {
			return agrees, err
		}
	}
	switch {
	case isNew && !d.onlyWarns:
		return refused, nil
	case d.evidence == "":
		return suspected, nil
	}
	sample := fmt.Sprintf("WITH sample AS (SELECT c FROM (SELECT %s AS c FROM %s LIMIT %d) s WHERE c IS NOT NULL) ",
		sqlName(column.Name), qualifiedName(t.Captured), sampleRows)
	if isProven, err := c.ask(ctx, sample+d.evidence, d.constants); !isProven {
		return suspected, err
	}
	return refused, nil
}

// ask returns the result of a query. If the database rejects that, as for a constant that its type lacks, there is no result to differ from.
// A lock or a missing privilege only withholds the evidence.
func (c *columnCheck) ask(ctx context.Context, query string, constants []string) (bool, error) {
	key := fmt.Sprintf("%s %q", query, constants)
	if answer, ok := c.answers[key]; ok {
		return answer, nil
	}
	var args []any
	if strings.Contains(query, "unnest($1::text[])") {
		args = append(args, constants)
	}
	var answer *bool
	err := c.conn.QueryRow(ctx, query, args...).Scan(&answer)
	if _, isRejected := errors.AsType[*pgconn.PgError](err); isRejected || errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	c.answers[key] = answer != nil && *answer
	return c.answers[key], err
}

// checkColumns runs a columnCheck.
func (c capture) checkColumns(ctx context.Context, conn *pgx.Conn, tables map[*plan.Table]sourceTable, hasSlot bool) ([]error, error) {
	if _, err := conn.Exec(ctx, "SET lock_timeout = '200ms'; SET statement_timeout = '2s'"); err != nil {
		return nil, err
	}
	var all []error
	check := columnCheck{conn: conn, tables: tables, warn: c.warn, answers: map[string]bool{}}
	for _, t := range c.tables {
		problems, err := check.table(ctx, t, !hasSlot || !tables[t].published)
		if err != nil {
			return nil, err
		}
		all = append(all, problems...)
	}
	return all, nil
}
