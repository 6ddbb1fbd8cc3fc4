package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/stream"
)

const (
	lockTimeout      = 3 * time.Second        // how long a write waits for one lock
	briefLockTimeout = 100 * time.Millisecond // the same while the sink is known to be blocked
	probeInterval    = 5 * time.Second        // pause between the full waits of a blocked sink
	blockedExpiry    = 15 * time.Second       // exceeds the longest retry backoff
	watchInterval    = 1200 * time.Millisecond
	maxSightings     = 5 // of the same holders, before a statement that runs without a lock timeout is canceled
)

// lockTracker keeps a sink that is blocked by a lock from occupying the connection pool. After a lock timeout, the
// sink's writes give up almost at once. One write at a time still waits in full, to find the lock's current holder.
// The zero value is ready to use; mu guards all fields.
type lockTracker struct {
	mu       sync.Mutex
	blocked  map[stream.Log]time.Time // when the partition's latest write timed out
	holders  string                   // as last seen, or ""
	probing  bool                     // a write of the blocked sink is waiting in full
	lastFull time.Time                // when a full wait last timed out
}

// run calls f with the session's lock timeout set. If f is blocked, the error names the lock's holders.
func (l *lockTracker) run(ctx context.Context, db *DB, s *session, log stream.Log, f func(context.Context, *session) error) error {
	var probe bool
	if s.lockTimeout, probe = l.begin(); probe {
		defer l.endProbe()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &lockWatcher{db: db, session: s, cancel: cancel}
	timer := time.AfterFunc(watchInterval, func() { w.watch(ctx) })
	defer timer.Stop()
	err := f(ctx, s)
	if err == nil || !hasCode(err, lockNotAvailable) && !errors.Is(context.Cause(ctx), errBlocked) {
		l.unblock(log)
		return err
	}
	holders := l.block(log, w.lastSeen(), s.lockTimeout == lockTimeout)
	if holders == "" {
		return fmt.Errorf("blocked by a lock of another session, which pg_locks shows; retrying: %w", err)
	}
	return fmt.Errorf("blocked by a lock: %s; retrying: %w", holders, err)
}

// begin returns the lock timeout of the next write, and whether that write is the probe of a blocked sink.
func (l *lockTracker) begin() (timeout time.Duration, probe bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for log, at := range l.blocked {
		if time.Since(at) > blockedExpiry { // the partition has moved to another instance
			delete(l.blocked, log)
		}
	}
	switch {
	case len(l.blocked) == 0:
		l.holders = ""
		return lockTimeout, false
	case l.probing || l.holders != "" && time.Since(l.lastFull) < probeInterval:
		return briefLockTimeout, false
	}
	l.probing = true
	return lockTimeout, true
}

func (l *lockTracker) endProbe() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.probing = false
}

func (l *lockTracker) unblock(log stream.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.blocked, log)
}

// block records a lock timeout, and returns the best known description of the holders.
func (l *lockTracker) block(log stream.Log, holders string, full bool) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.blocked == nil {
		l.blocked = map[stream.Log]time.Time{}
	}
	l.blocked[log] = time.Now()
	if full {
		l.lastFull = time.Now()
	}
	if holders != "" {
		l.holders = holders
	}
	return l.holders
}

// acquire takes a connection from the pool. It gives up if the pool stays full while sessions of the same user are
// blocked, because the application's own queries of a locked table have no lock timeout.
func (db *DB) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &lockWatcher{db: db, session: &session{}, cancel: cancel} // the empty tag matches all sessions
	timer := time.AfterFunc(lockTimeout, func() {
		if db.poolWatched.CompareAndSwap(false, true) {
			defer db.poolWatched.Store(false)
			w.watch(ctx)
		}
	})
	defer timer.Stop()
	conn, err := db.pool.Acquire(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errBlocked) {
		return nil, fmt.Errorf("the pool has no free connection, and sessions of the same user are blocked by a lock: %s", w.lastSeen())
	}
	return conn, err
}

var errBlocked = errors.New("the statement was canceled because it is blocked by a lock")

// lockWatcher finds out what blocks a slow call. The server reveals that only while the call is still waiting.
type lockWatcher struct {
	db      *DB
	session *session
	cancel  context.CancelCauseFunc

	mu      sync.Mutex
	holders string // guarded by mu
}

func (w *lockWatcher) lastSeen() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.holders
}

// watch polls the server until ctx is done.
func (w *lockWatcher) watch(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for sightings, previous := 0, ""; ; {
		holders, err := w.find(ctx) // on an error, the lock timeout is reported without a holder
		if err != nil || len(holders) == 0 || holders[0].Transaction != previous {
			sightings = 0
		}
		if len(holders) > 0 {
			w.mu.Lock()
			w.holders = describeHolders(holders)
			w.mu.Unlock()
			if previous, sightings = holders[0].Transaction, sightings+1; sightings >= maxSightings {
				w.cancel(errBlocked)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// find uses a connection outside the pool, because blocked writes may have filled the pool. A DB opens one at a time.
func (w *lockWatcher) find(ctx context.Context) ([]lockHolder, error) {
	select {
	case w.db.watching <- struct{}{}:
		defer func() { <-w.db.watching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	config := w.db.pool.Config()
	if config.BeforeConnect != nil { // it may supply a password
		if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
			return nil, err
		}
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	return collect[lockHolder](ctx, conn, holdersOf, int64(w.session.backend.Load()), w.session.tag)
}

// lockHolder is a session that blocks a write, directly or through other waiting sessions. Its query is left out,
// because it may contain secrets.
type lockHolder struct {
	PID                      int32  // 0 for a prepared transaction
	Transaction              string // identifies its current transaction
	Relation                 string // the table that the write waits for, if known
	Role, Application, State string
	Seconds                  *int64 // age of its transaction; only visible with pg_read_all_stats or to the same role
}

// holdersOf lists the blockers of the session with process ID $1 or statement prefix $2. Those that do not wait
// themselves come first.
const holdersOf = `
WITH RECURSIVE waiter AS (
  SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND usename = session_user
    AND wait_event_type = 'Lock' AND (pid = $1::bigint OR starts_with(query, $2))),
chain(pid) AS (SELECT unnest(pg_blocking_pids(pid)) FROM waiter UNION SELECT unnest(pg_blocking_pids(pid)) FROM chain)
SELECT pid, concat(pid, ' ', xact_start) AS transaction,
  coalesce((SELECT relation::regclass::text FROM pg_locks JOIN waiter USING (pid)
    WHERE relation IS NOT NULL AND (NOT granted OR locktype = 'tuple') LIMIT 1), '') AS relation,
  coalesce(usename::text, '') AS role, coalesce(application_name, '') AS application, coalesce(state, '') AS state,
  extract(epoch FROM clock_timestamp() - xact_start)::bigint AS seconds
FROM chain LEFT JOIN pg_stat_activity USING (pid) ORDER BY cardinality(pg_blocking_pids(pid)) > 0, xact_start, pid LIMIT 3`

func describeHolders(holders []lockHolder) string {
	var all []string
	for _, h := range holders {
		if h.PID == 0 {
			all = append(all, "a prepared transaction (see pg_prepared_xacts)")
			continue
		}
		text := fmt.Sprintf("process %d (user %s, application %q", h.PID, h.Role, h.Application)
		if h.Seconds != nil {
			text += fmt.Sprintf(", %s, transaction open for %ds", h.State, *h.Seconds)
		}
		all = append(all, text+")")
	}
	text := "waiting for " + strings.Join(all, " and ")
	if first := holders[0]; first.Relation != "" {
		text += " to release " + first.Relation
	}
	if first := holders[0]; first.PID != 0 {
		text += fmt.Sprintf("; SELECT pg_terminate_backend(%d) ends that session", first.PID)
	}
	return text
}
