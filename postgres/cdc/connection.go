package cdc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// queryTimeout bounds connecting, and each statement whose duration does not depend on a table's size or on other transactions.
const queryTimeout = 2 * time.Minute

// SQLSTATE codes, named as in PostgreSQL's documentation.
const (
	characterNotInRepertoire = "22021"
	untranslatableCharacter  = "22P05"
	insufficientPrivilege    = "42501"
	undefinedObject          = "42704"
	notInPrerequisiteState   = "55000"
	objectInUse              = "55006"
	undefinedFile            = "58P01"
)

// sessionSettings override those of the server, the database, the role and the connection string. Both the snapshot and the log
// deliver values in their text form, which depends on the first group.
var sessionSettings = map[string]string{
	"client_encoding": "UTF8", "datestyle": "ISO, YMD", "timezone": "UTC", "intervalstyle": "iso_8601",
	"extra_float_digits": "3", "bytea_output": "hex",

	// A snapshot is read only as fast as Kafka accepts it, and the creation of a slot waits for locks. See also checkServer.
	"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0", "idle_session_timeout": "0",

	"client_min_messages": "warning", // see isSkippedPublication

	"jit": "off", "standard_conforming_strings": "on", "default_transaction_isolation": "read committed",
}

// connectionConfig returns the configuration of an ordinary connection. The label becomes part of its application_name.
func connectionConfig(dsn, label string) (*pgx.ConnConfig, error) {
	pool, err := pgxpool.ParseConfig(dsn) // accepts the pool_* parameters of a URL that the application also uses
	if err != nil {
		return nil, stop("invalid connection string: %w", err)
	}
	config := pool.ConnConfig
	maps.DeleteFunc(config.RuntimeParams, func(name, _ string) bool {
		_, overridden := sessionSettings[strings.ToLower(name)]
		return overridden || name == "replication"
	})
	maps.Copy(config.RuntimeParams, sessionSettings)
	config.RuntimeParams["application_name"] = "weir-cdc " + label
	config.DefaultQueryExecMode = pgx.QueryExecModeCacheStatement
	config.StatementCacheCapacity = max(config.StatementCacheCapacity, 32)
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = queryTimeout
	}
	return config, nil
}

// connectForReplication opens a connection that accepts replication commands.
func connectForReplication(ctx context.Context, config *pgx.ConnConfig) (*pgconn.PgConn, error) {
	replication := config.Config.Copy()
	replication.RuntimeParams["replication"] = "database"
	conn, err := pgconn.ConnectConfig(ctx, replication)
	if err != nil {
		return nil, fmt.Errorf("cannot open a replication connection, which needs a user with the REPLICATION attribute and cannot go "+
			"through a connection pooler: %w", err)
	}
	return conn, nil
}

func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}

// queryRow runs a statement with the simple protocol, and returns the first columns of its only row.
func queryRow(ctx context.Context, conn *pgconn.PgConn, sql string, columns int) ([]string, error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) < columns {
		return nil, fmt.Errorf("unexpected response to %s", sql)
	}
	row := make([]string, columns)
	for i := range row {
		row[i] = string(results[0].Rows[0][i])
	}
	return row, nil
}

func quoteIdentifier(name string) string { return pgx.Identifier{name}.Sanitize() }

// quoteLiteral is valid in replication commands, and in SQL with standard_conforming_strings.
func quoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func hasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains(codes, e.Code)
}

// isSkippedPublication reports whether err is the warning with which PostgreSQL 18 and later omit all changes while the publication does
// not exist. Earlier versions fail instead. The message itself may be translated.
func isSkippedPublication(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == notInPrerequisiteState && e.Routine == "LoadPublications"
}

// serverAdvice returns the DETAIL and HINT of a server error, which its message omits.
func serverAdvice(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Detail+e.Hint != "" {
		return " (" + strings.TrimSpace(e.Detail+" "+e.Hint) + ")"
	}
	return ""
}
