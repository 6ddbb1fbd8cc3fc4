package cdc

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A table is copied in key order, and the position holds the last key. An interrupted copy continues after that key, from a new
// snapshot. Before it does, the log up to the new snapshot is applied to the keys that were already copied. Each key therefore has
// one snapshot record at most, followed by each later change, and never returns to an older value.

// tableCopy is a running snapshot query.
type tableCopy struct {
	table *table
	from  origin
	rows  int64
}

// pending returns the tables that need a copy, beginning with one whose copy was interrupted.
func (f *tablesFeed) pending() (tables []*table) {
	for _, t := range f.published.tables {
		switch state := f.pos.Tables[t.OID]; {
		case state == nil || state.Copy == copied:
		case state.After != nil:
			tables = slices.Insert(tables, 0, t)
		default:
			tables = append(tables, t)
		}
	}
	return tables
}

func (f *tablesFeed) needsCopy() bool { return len(f.pending()) > 0 }

// beginCopy accepts the snapshot if the tables were the same before and after it was taken. The snapshot of a table that joined the
// publication later would miss the changes in between.
func (f *tablesFeed) beginCopy(ctx context.Context, _ *snapshot) (bool, error) {
	before := f.pending()
	if err := withTimeout(ctx, f.inspect); err != nil {
		return false, err
	}
	return reflect.DeepEqual(before, f.pending()), nil
}

func (f *tablesFeed) copyRows(ctx context.Context, snap *snapshot) error {
	for {
		if f.copying == nil {
			pending := f.pending()
			if len(pending) == 0 {
				return nil
			}
			if err := f.startCopy(ctx, snap, pending[0]); err != nil {
				return copyError(pending[0], err)
			}
		}
		c := f.copying
		row, err := snap.nextRow()
		if err == nil && row != nil {
			err = f.write(&c.from, snapshotOperation, row, false)
			c.rows++
		}
		switch {
		case err != nil:
			return copyError(c.table, err)
		case row == nil:
			f.log.Info("copied a table", "table", c.table.SQLName, "rows", c.rows)
			state := f.pos.Tables[c.table.OID]
			state.Copy, state.After, f.copying = copied, nil, nil
		case f.batch.full():
			f.pos.Tables[c.table.OID].After = c.from.format.keyText(row)
			return nil
		}
	}
}

func copyError(t *table, err error) error {
	if hasCode(err, insufficientPrivilege) {
		return stop("cannot copy table %s: %w; the user needs SELECT on it, and BYPASSRLS if it has row-level security", t.SQLName, err)
	}
	if hasCode(err, characterNotInRepertoire, untranslatableCharacter) {
		return stop("table %s has text that cannot be converted to UTF-8: %w; correct the value and restart the source", t.SQLName, err)
	}
	return fmt.Errorf("copy table %s: %w", t.SQLName, err)
}

func (f *tablesFeed) startCopy(ctx context.Context, snap *snapshot, t *table) error {
	format, err := f.types.newFormat(ctx, t.Columns, findColumns(t.Columns, t.keyNames()))
	if err != nil {
		return err
	}
	if err := lockUnchanged(ctx, snap, t); err != nil {
		return err
	}
	state := f.pos.Tables[t.OID]
	f.log.Info("copying a table", "table", t.SQLName, "topic", state.Topic, "resumed", state.After != nil)
	snap.query(t.copyQuery(state.After != nil), state.After...)
	f.copying = &tableCopy{table: t, from: origin{topic: state.Topic, table: []byte(t.Name), format: format, lsn: snap.lsn, time: snap.time}}
	return nil
}

// lockUnchanged locks the table, and fails if it was rewritten or replaced after the snapshot, which would then show it as empty.
// The snapshot's pg_class has the old file, whereas pg_relation_filenode returns the current one.
func lockUnchanged(ctx context.Context, snap *snapshot, t *table) error {
	if err := snap.conn.Exec(ctx, t.selectAll()+" LIMIT 0").Close(); err != nil { // LOCK TABLE needs more than column privileges
		return err
	}
	row, err := queryRow(ctx, snap.conn, fmt.Sprintf(`SELECT %s::regclass::oid = %d AND NOT EXISTS (SELECT FROM pg_class
		WHERE oid = ANY (%[2]d::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(%[2]d::oid)))
		AND relkind = 'r' AND relfilenode <> pg_relation_filenode(oid))`, quoteLiteral(t.SQLName), t.OID), 1)
	if err == nil && row[0] != "t" {
		return fmt.Errorf("the table was rewritten or replaced after the snapshot at %s; a new snapshot is needed", snap.lsn)
	}
	return err
}

func (t *table) selectAll() string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = quoteIdentifier(c.Name)
	}
	only := "ONLY " // children by inheritance are published as tables of their own
	if t.Partitioned {
		only = ""
	}
	return "SELECT " + strings.Join(names, ", ") + " FROM " + only + t.SQLName
}

// copyQuery selects the table's published rows in key order. If resume is set, it selects those after the key in its parameters.
func (t *table) copyQuery(resume bool) string {
	columns := make([]string, len(t.Key))
	for i, k := range t.Key {
		columns[i] = k.cast(quoteIdentifier(k.Name))
	}
	where := "true"
	if resume {
		where = t.keyAfter(columns)
	}
	if t.RowFilter != "" {
		where += " AND (" + t.RowFilter + ")"
	}
	return t.selectAll() + " WHERE " + where + " ORDER BY " + strings.Join(columns, ", ")
}

func (k keyColumn) cast(expression string) string { return expression + "::" + k.Type + k.Collation }

// keyAfter returns the condition that the key in columns sorts after the key in the parameters $1, $2 and so on. It is not a row
// comparison, because the operators of each column can be in another schema.
func (t *table) keyAfter(columns []string) (condition string) {
	for i, k := range slices.Backward(t.Key) {
		compare := func(operator string) string {
			return fmt.Sprintf("(%s) OPERATOR(%s.%s) (%s)", columns[i], k.Operators, operator, k.cast(fmt.Sprintf("$%d::text", i+1)))
		}
		if condition == "" {
			condition = compare(">")
		} else {
			condition = fmt.Sprintf("%s AND (%s OR %s)", compare(">="), compare(">"), condition)
		}
	}
	return condition
}

// undecidedKey is the key of a change to a partly copied table.
type undecidedKey struct {
	oid    uint32
	record int // index in the batch
	key    []string
}

// finish removes the changes of keys that the interrupted copy has not reached. Only the server knows the order of keys.
func (f *tablesFeed) finish(ctx context.Context) error {
	f.reportUntracked() // before the commit that passes their changes
	undecided := slices.DeleteFunc(f.undecided, func(u undecidedKey) bool {
		return u.record >= len(f.batch.records) || f.pos.Tables[u.oid].Copy != firstCopy
	})
	f.undecided = nil
	if len(undecided) == 0 {
		return nil
	}
	t := f.tables[undecided[0].oid] // tables are copied one after the other, so only one can be partly copied
	var args []any
	for _, value := range f.pos.Tables[t.OID].After {
		args = append(args, value)
	}
	var arrays, names, columns []string
	for i, k := range t.Key {
		values := make([]string, len(undecided))
		for n, u := range undecided {
			values[n] = u.key[i]
		}
		args = append(args, values)
		arrays, names = append(arrays, fmt.Sprintf("$%d::text[]", len(args))), append(names, fmt.Sprint("k", i))
		columns = append(columns, k.cast(names[i]))
	}
	rows, _ := f.conn.Query(ctx, fmt.Sprintf("SELECT n FROM unnest(%s) WITH ORDINALITY u(%s, n) WHERE %s",
		strings.Join(arrays, ", "), strings.Join(names, ", "), t.keyAfter(columns)), args...)
	later, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		return fmt.Errorf("compare keys of table %s: %w", t.SQLName, err)
	}
	for _, n := range later {
		f.batch.records[undecided[n-1].record] = nil
	}
	f.batch.records = slices.DeleteFunc(f.batch.records, func(r *kgo.Record) bool { return r == nil })
	return nil
}
