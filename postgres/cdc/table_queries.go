package cdc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/data/redact"
)

var errRedefined = errors.New("the table was rewritten, replaced or altered after the snapshot; the source will take a new one")

// lockUnchanged locks the table in the transaction of a snapshot. It fails if the table was rewritten or replaced after the snapshot,
// which would then show it as empty. The snapshot's pg_class has the old file, whereas pg_relation_filenode returns the current one.
func lockUnchanged(ctx context.Context, snapshot *pgconn.PgConn, t *table) error {
	if err := snapshot.Exec(ctx, t.selectColumns("")+" LIMIT 0").Close(); err != nil { // LOCK TABLE needs more than column privileges
		return err
	}
	row, err := queryRow(ctx, snapshot, fmt.Sprintf(`SELECT %s::regclass::oid = %d AND NOT EXISTS (SELECT FROM pg_class
		WHERE oid = ANY (%[2]d::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(%[2]d::oid)))
		AND relkind = 'r' AND relfilenode <> pg_relation_filenode(oid))`, quoteLiteral(t.SQLName), t.OID), 1)
	if err == nil && row[0] != "t" {
		return errRedefined
	}
	return err
}

func copyError(t *table, err error) error {
	if hasCode(err, insufficientPrivilege) && t.isKeyless() {
		return stop("cannot copy table %s, which has no key: %w; with column privileges, the user also needs SELECT (tableoid, ctid, xmin)",
			t.SQLName, err)
	}
	if hasCode(err, insufficientPrivilege) {
		return stop("cannot copy table %s: %w; the user needs SELECT on it, and BYPASSRLS if it has row-level security", t.SQLName, err)
	}
	if hasCode(err, characterNotInRepertoire, untranslatableCharacter) {
		return stop("table %s has text that cannot be converted to UTF-8: %w; correct the value", t.SQLName, err)
	}
	return fmt.Errorf("copy table %s: %w", t.SQLName, withoutKeys(err))
}

// withoutKeys hides the value in a data exception. The server quotes a cursor or a key that no longer fits its column's type.
func withoutKeys(err error) error {
	const dataException = "22"
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(e.Code, dataException) {
		return &pgconn.PgError{Severity: e.Severity, Code: e.Code, Message: redact.Literals(e.Message)}
	}
	return err
}

// selectColumns returns a query for the table's columns, with NULL for those that records omit, followed by more.
func (t *table) selectColumns(more string) string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		if names[i] = "NULL"; t.needs(c) {
			names[i] = quoteIdentifier(c.Name)
		}
	}
	return "SELECT " + strings.Join(names, ", ") + more + " FROM " + t.ownRows()
}

// ownRows returns the table for a FROM clause. Children by inheritance are published as tables of their own.
func (t *table) ownRows() string {
	if t.Partitioned {
		return t.SQLName
	}
	return "ONLY " + t.SQLName
}

// copyQuery selects the table's rows that pass a filter, in key order. If resume is set, it selects those after the key in its parameters.
func (t *table) copyQuery(filter string, resume bool) string {
	var columns []string
	for _, k := range t.key.Columns {
		columns = append(columns, k.cast(quoteIdentifier(k.Name)))
	}
	where := "(" + filter + ")"
	if resume {
		where += " AND " + t.key.after(columns)
	}
	return t.selectColumns("") + " WHERE " + where + " ORDER BY " + strings.Join(columns, ", ")
}

// compareQuery returns the numbers, from 1, of the keys that sort after another. Its parameters are the values of that key, followed by
// an array per column.
func (i index) compareQuery() string {
	var arrays, names, columns []string
	for n, k := range i.Columns {
		arrays, names = append(arrays, fmt.Sprintf("$%d::text[]", len(i.Columns)+n+1)), append(names, fmt.Sprint("k", n))
		columns = append(columns, k.cast(names[n]))
	}
	return fmt.Sprintf("SELECT n FROM unnest(%s) WITH ORDINALITY u(%s, n) WHERE %s",
		strings.Join(arrays, ", "), strings.Join(names, ", "), i.after(columns))
}

func (k keyColumn) cast(expression string) string { return expression + "::" + k.Type + k.Collation }

// after returns the condition that the key in columns sorts after the key in the parameters $1, $2 and so on. It is not a row
// comparison, because the operators of each column can be in another schema.
func (i index) after(columns []string) (condition string) {
	for n, k := range slices.Backward(i.Columns) {
		compare := func(operator string) string {
			return fmt.Sprintf("(%s) OPERATOR(%s.%s) (%s)", columns[n], k.Operators, operator, k.cast(fmt.Sprintf("$%d::text", n+1)))
		}
		if condition == "" {
			condition = compare(">")
		} else {
			condition = fmt.Sprintf("%s AND (%s OR %s)", compare(">="), compare(">"), condition)
		}
	}
	return condition
}
