package postgres

import (
	"context"
	"fmt"
	"hash/fnv"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/stream"
)

// unprepared is the first argument of the package's own queries. It overrides the pool's query mode with one that keeps
// no state in the server's session, which a pooler in transaction mode does not preserve.
const unprepared = pgx.QueryExecModeExec

// session is a pooled connection that is in use for one log partition.
type session struct {
	*pgx.Conn
	tag         string        // a comment that identifies the partition's statements in pg_stat_activity
	lockTimeout time.Duration // see lockTracker
	backend     atomic.Uint32 // process ID on the server, read by the lock watcher; a pooler reports a made-up one
}

// step is one SQL statement with parameters in binary format.
type step struct {
	sql    string
	params [][]byte
	types  []uint32
}

// withSession calls f with a connection on which lock waits are limited and reported.
func (db *DB) withSession(ctx context.Context, locks *lockTracker, log stream.Log, f func(context.Context, *session) error) error {
	return db.withConn(ctx, func(conn *pgx.Conn) error {
		hash := fnv.New64a()
		hash.Write([]byte(log.Topic))
		s := &session{Conn: conn, tag: fmt.Sprintf("/* weir %x-%d */ ", hash.Sum64(), log.Partition)}
		s.backend.Store(conn.PgConn().PID())
		return locks.run(ctx, db, s, log, f)
	})
}

// poolResetInterval limits how often the pool, which the application may share, is emptied while the server is read-only.
const poolResetInterval = 5 * time.Second

// withConn calls f with a pooled connection. If the server turns out to be read-only, it discards the pool's connections:
// they stay usable after a failover, but only new ones can reach the new primary.
func (db *DB) withConn(ctx context.Context, f func(*pgx.Conn) error) error {
	conn, err := db.acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	if err = f(conn.Conn()); !hasCode(err, readOnlyTransaction) {
		return err
	}
	server := conn.Conn().PgConn().Conn().RemoteAddr()
	_ = conn.Conn().Close(ctx) // the pool drops closed connections
	db.mu.Lock()
	due := time.Since(db.poolReset) >= poolResetInterval
	if due {
		db.poolReset = time.Now()
	}
	db.mu.Unlock()
	if due {
		db.pool.Reset()
	}
	advice := ""
	if config := conn.Conn().Config(); config.ValidateConnect == nil && hasSeveralHosts(config) {
		advice = " (add target_session_attrs=read-write to the database's URL, so that the writable host is chosen)"
	}
	return fmt.Errorf("server %v is read-only; reconnecting%s: %w", server, advice, err)
}

func hasSeveralHosts(config *pgx.ConnConfig) bool {
	for _, other := range config.Fallbacks {
		if other.Host != config.Host || other.Port != config.Port {
			return true
		}
	}
	return false
}

// limitLockWaits returns the step that sets the lock timeout for the rest of the transaction.
func (s *session) limitLockWaits() step {
	timeout := []byte(strconv.FormatInt(s.lockTimeout.Milliseconds(), 10))
	return step{"SELECT set_config('lock_timeout', $1, true)", [][]byte{timeout}, []uint32{pgtype.TextOID}}
}

// transact sends the steps in one round trip, as one transaction that the server commits without waiting for the
// client. It returns one result in binary format for each step.
func (s *session) transact(ctx context.Context, steps ...step) ([]*pgconn.Result, error) {
	var batch pgconn.Batch
	binaryFormat := []int16{pgtype.BinaryFormatCode} // applies to all parameters and results
	for _, st := range append([]step{s.limitLockWaits()}, steps...) {
		batch.ExecParams(s.tag+st.sql, st.params, st.types, binaryFormat, binaryFormat)
	}
	results, err := s.PgConn().ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		if !s.IsClosed() && s.PgConn().TxStatus() != 'I' { // a step began an explicit transaction
			_ = s.PgConn().Exec(ctx, "ROLLBACK").Close() // after a failure, the pool drops the connection
		}
		return nil, err
	}
	if len(results) != len(steps)+1 {
		return nil, fmt.Errorf("PostgreSQL returned %d results for %d statements", len(results), len(steps)+1)
	}
	return results[1:], nil
}
