package outbox

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// The relay sends unnamed statements with explicit parameter types, and keeps no session state other than LISTEN. It
// therefore behaves the same in all of pgx's query modes and behind a pooler in transaction mode.

// statement is SQL with its arguments, each of which is a string, bool, int64 or []int64.
type statement struct {
	sql  string
	args []any
}

func query(sql string, args ...any) statement { return statement{sql, args} }

// binaryFormat applies to all parameters or all result columns.
var binaryFormat = []int16{pgtype.BinaryFormatCode}

func (s statement) encode(types *pgtype.Map) (values [][]byte, oids []uint32, err error) {
	for _, arg := range s.args {
		t, ok := types.TypeForValue(arg)
		if !ok {
			return nil, nil, fmt.Errorf("no PostgreSQL type for %T", arg)
		}
		value, err := types.Encode(t.OID, pgtype.BinaryFormatCode, arg, []byte{})
		if err != nil {
			return nil, nil, err
		}
		values, oids = append(values, value), append(oids, t.OID)
	}
	return values, oids, nil
}

// result holds the rows that a statement returned.
type result struct {
	*pgconn.Result
	types *pgtype.Map
}

func (r result) scan(row int, dest ...any) error {
	return pgx.ScanRow(r.types, r.FieldDescriptions, r.Rows[row], dest...)
}

// transact runs statements in one transaction and returns the result of the last. It sends them together with the
// commit, so locks are not held while the server waits for a round trip to a paused process.
func transact(ctx context.Context, conn *pgx.Conn, statements ...statement) (result, error) {
	var b pgconn.Batch
	for _, s := range statements {
		values, oids, err := s.encode(conn.TypeMap())
		if err != nil {
			return result{}, err
		}
		b.ExecParams(s.sql, values, oids, binaryFormat, binaryFormat)
	}
	results, err := conn.PgConn().ExecBatch(ctx, &b).ReadAll()
	if err != nil {
		return result{}, err
	}
	if len(results) != len(statements) {
		return result{}, fmt.Errorf("PostgreSQL returned %d results for %d statements", len(results), len(statements))
	}
	return result{results[len(results)-1], conn.TypeMap()}, nil
}

// queryRow runs a statement that returns exactly one row.
func queryRow(ctx context.Context, conn *pgx.Conn, s statement, dest ...any) error {
	r, err := transact(ctx, conn, s)
	if err != nil {
		return err
	}
	if len(r.Rows) == 0 {
		return pgx.ErrNoRows
	}
	return r.scan(0, dest...)
}

// queryRows runs a statement and streams its result.
func queryRows(ctx context.Context, conn *pgx.Conn, s statement) (pgx.Rows, error) {
	values, oids, err := s.encode(conn.TypeMap())
	if err != nil {
		return nil, err
	}
	return pgx.RowsFromResultReader(conn.TypeMap(), conn.PgConn().ExecParams(ctx, s.sql, values, oids, binaryFormat, binaryFormat)), nil
}
