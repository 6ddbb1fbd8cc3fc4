// Package dbaccess lets the packages of this module use the connections, table checks and error classification of a
// postgres.DB, without adding them to the public API.
package dbaccess

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// Of returns the internals of a *postgres.DB. Package postgres sets it during initialization.
var Of func(db any) DB

// DB is the internal interface of a postgres.DB.
type DB interface {
	// WithConn calls f with a pooled connection, and reconnects after a failover.
	WithConn(ctx context.Context, f func(*pgx.Conn) error) error

	// Transact calls f in a READ COMMITTED transaction with the DB's idle timeout. A lockTimeout of zero keeps the server's.
	Transact(ctx context.Context, lockTimeout time.Duration, f func(pgx.Tx) error) error

	// Prepare creates the missing tables, unless DDL is disabled, and validates all of them. A mismatch is a permanent error.
	// held is the caller's transaction, or nil. With one, Prepare takes no connection from the pool.
	Prepare(ctx context.Context, held pgx.Tx, tables ...Table) error

	// Classify marks the error of a write as permanent if the written values caused it, or if it is a DataError.
	Classify(err error) error

	// IsTransient reports whether err is an outage or a conflict between transactions, which a retry can resolve.
	IsTransient(err error) bool
}

// Table describes a table that a package owns.
type Table struct {
	Name       string
	Create     string            // SQL that creates it
	Columns    map[string]uint32 // the OID of each column's type; nil skips the checks of columns and key
	Key        []string          // the primary key
	Privileges []string
	Check      func(context.Context, *pgx.Conn) error // further checks; optional
}
