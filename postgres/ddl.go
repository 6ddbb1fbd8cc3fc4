package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/stream"
)

// ensure creates a bookkeeping table if it is missing. With WithoutDDL, it returns an error instead.
func (db *DB) ensure(ctx context.Context, table tableName, definition string) error {
	return db.ensureWith(ctx, table, "CREATE TABLE "+table.quoted()+" "+definition)
}

// ensureWith is like ensure, for a table that the given statements create. They run as one transaction.
func (db *DB) ensureWith(ctx context.Context, table tableName, create string) error {
	return db.withConn(ctx, func(conn *pgx.Conn) error {
		if _, err := findTable(ctx, conn, table); !errors.Is(err, errNoTable) {
			return err
		}
		if db.noDDL {
			return stream.Permanent(fmt.Errorf("table %s does not exist; create it with:\n%s;", table, create))
		}
		_, err := conn.Exec(ctx, create)
		if serverError(err) == nil {
			return err
		}
		// Another instance may have created it concurrently.
		if _, err := findTable(ctx, conn, table); !errors.Is(err, errNoTable) {
			return err
		}
		return classifyCheckError(fmt.Errorf("table %s does not exist and could not be created: %w; a user with the CREATE privilege "+
			"can run:\n%s;", table, err, create))
	})
}
