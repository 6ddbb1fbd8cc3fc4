package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/stream"
)

// ensure creates a bookkeeping table if it is missing. With WithoutDDL, it returns an error instead.
func (db *DB) ensure(ctx context.Context, table tableName, definition string) error {
	exists, err := db.exists(ctx, table)
	if exists || err != nil {
		return err
	}
	create := "CREATE TABLE " + table.quoted() + " " + definition
	if db.noDDL {
		return stream.Permanent(fmt.Errorf("table %s does not exist; create it with:\n%s;", table, create))
	}
	_, err = db.pool.Exec(ctx, create)
	var pgErr *pgconn.PgError
	if !errors.As(err, &pgErr) {
		return err
	}
	// Another instance may have created it concurrently.
	if exists, existsErr := db.exists(ctx, table); exists || existsErr != nil {
		return existsErr
	}
	err = fmt.Errorf("table %s does not exist and could not be created: %w; a user with the CREATE privilege can run:\n%s;",
		table, err, create)
	return classifyCheckError(err)
}

func (db *DB) exists(ctx context.Context, table tableName) (exists bool, err error) {
	err = db.pool.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", table.quoted()).Scan(&exists)
	return exists, err
}
