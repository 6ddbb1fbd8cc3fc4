package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// This file records one event for DB.Once. An insert that affects no row does not prove that the event is a duplicate: another
// unique index may conflict, or a trigger may store the row elsewhere.

// oneEvent is the row r of the statements in this file.
const oneEvent = "(VALUES ($1::text, $2::text, $3::text, $4::text, $5::bigint)) AS r(consumer, c0, c1, c2, c3)"

// buildInserts sets insertOne and selectOwn.
func (l *processedLayout) buildInserts(key []string) {
	if l.plain { // needs no SELECT privilege
		l.insertOne = l.insert(1, oneEvent) + " ON CONFLICT DO NOTHING"
		return
	}
	stored := fmt.Sprintf("FROM %s, %s AS p WHERE %s", oneEvent, l.name.quoted(), l.matches())
	l.insertOne = fmt.Sprintf(`WITH weir_known AS (SELECT %s),
		weir_added AS (%s WHERE NOT EXISTS (SELECT FROM weir_known) ON CONFLICT (%s) DO NOTHING RETURNING 1)
		SELECT EXISTS (SELECT FROM weir_known), EXISTS (SELECT FROM weir_added)`, stored, l.insert(1, oneEvent), quotedList(key))
	// A visible row whose transaction is in progress was written by this transaction or one of its subtransactions. The
	// arithmetic extends the row's 32-bit transaction ID to 64 bits.
	l.selectOwn = "SELECT bool_and(txid_status(txid_current() + (p.xmin::text::bigint - txid_current())::bit(32)::int) = 'in progress') " +
		stored
}

// matches returns the condition that row p of the table has the identity of event r.
func (l *processedLayout) matches() string {
	var matches []string
	for role, column := range l.columns[:eventColumn+1] {
		if column != "" {
			matches = append(matches, "p."+column+" = "+l.value(role, 1))
		}
	}
	return strings.Join(matches, " AND ")
}

// arguments prepends the query mode to a statement's arguments, unless the pool's own mode can prepare the statement.
func (l *processedLayout) arguments(args ...any) []any {
	if l.pooled {
		return append([]any{pgx.QueryExecModeExec}, args...)
	}
	return args
}

// record stores an event and reports whether it is new.
func (p *processedTable) record(ctx context.Context, db *DB, tx pgx.Tx, consumer string, id EventID) (first bool, err error) {
	l, err := p.layoutForEvents(ctx, db, tx, consumer, id)
	if err != nil {
		return false, err
	}
	args := l.arguments(consumer, id.Tenant, id.Event, id.Aggregate, id.Version)
	var altered bool
	if l.plain {
		first, altered, err = l.insertPlain(ctx, tx, args)
	} else {
		first, err = l.insertChecked(ctx, tx, args)
	}
	if err != nil {
		p.invalidate()
		if fault := l.fault(err); fault != nil {
			return false, fault
		}
		return false, fmt.Errorf("table %s: %w", l.name, err)
	}
	if altered {
		p.invalidate()
		if l, err = p.layoutForEvents(ctx, db, tx, consumer, id); err == nil && !l.plain {
			err = fmt.Errorf("table %s was altered while event %.100q was being recorded; retry the transaction", l.name, id.Event)
		}
	}
	return first, err
}

// insertPlain records an event in a plain table. If altered is true, the layout is outdated and the result is in doubt.
func (l *processedLayout) insertPlain(ctx context.Context, tx pgx.Tx, args []any) (first, altered bool, err error) {
	tag, err := tx.Exec(ctx, l.insertOne, args...)
	if err != nil || tag.RowsAffected() == 1 {
		return err == nil, false, err
	}
	var shape string
	err = tx.QueryRow(ctx, processedShapeOf, l.arguments(l.name.quoted())...).Scan(&shape)
	return false, shape != l.shape, err
}

// insertChecked records an event in any table, by looking for its row.
func (l *processedLayout) insertChecked(ctx context.Context, tx pgx.Tx, args []any) (first bool, err error) {
	var known, added bool
	if err := tx.QueryRow(ctx, l.insertOne, args...).Scan(&known, &added); err != nil || known || added {
		return added, err
	}
	var own *bool // a trigger stored the row, or a concurrent transaction did
	if err := tx.QueryRow(ctx, l.selectOwn, args...).Scan(&own); err != nil {
		return false, err
	}
	if own == nil {
		return false, errors.New("the event has no row after its INSERT, so duplicates cannot be detected; make sure that no trigger " +
			"discards or changes the row, and that no row-level security policy hides it")
	}
	return *own, nil
}
