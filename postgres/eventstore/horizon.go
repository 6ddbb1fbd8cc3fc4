package eventstore

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/postgres/internal/dbaccess"
	"github.com/weirstream/weir/stream"
)

// announceAppend must precede the statement that gives events their time. Commands do not conflict in this mode: it is the lock that
// their INSERT takes anyway.
const announceAppend = "LOCK TABLE weir_events IN ROW EXCLUSIVE MODE"

// selectLatest returns the time of the latest visible event of the store $1.
const selectLatest = "SELECT coalesce(max(recorded_at), 'epoch') FROM weir_events WHERE aggregate = $1"

// selectAppenders returns that time from before it reads the locks, and the transactions that hold the one of announceAppend.
const selectAppenders = `SELECT (` + selectLatest + `), array_agg(virtualtransaction), array_agg(coalesce(pid, 0)) FROM pg_locks
	WHERE locktype = 'relation' AND relation = 'weir_events'::regclass AND mode = 'RowExclusiveLock' AND granted
	AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`

// maxSilentWait is how long a horizon waits before it returns an error, which its caller reports and retries.
var maxSilentWait = 3 * time.Second

// A horizon finds the time up to which the sequence of events is final, because no open transaction can still commit an earlier one.
//
// A transaction holds its lock from before its events get their time until they are visible. Its events are therefore later than
// those that were visible at the last poll that did not see the lock; see eventClock.
type horizon struct {
	db        dbaccess.DB
	aggregate string
	turn      chan struct{} // held during a poll; guards the other fields

	polled time.Time            // of the latest event at the last poll
	open   map[string]time.Time // for each transaction that the last poll saw, a time before its events
}

func newHorizon(db dbaccess.DB, aggregate string) *horizon {
	return &horizon{db: db, aggregate: aggregate, turn: make(chan struct{}, 1)}
}

// await returns once all events up to t are visible. t must not be after the latest visible event.
func (h *horizon) await(ctx context.Context, t time.Time) error {
	start := time.Now()
	for wait := firstPoll; ; wait = min(wait+wait/2, maxPoll) {
		pids, err := h.poll(ctx, t)
		if err != nil || len(pids) == 0 {
			return err
		}
		if time.Since(start) >= maxSilentWait {
			return stream.Temporary(fmt.Errorf("waiting for the open transactions of the PostgreSQL processes %v, whose events may come first "+
				"in the order of events; if one of those transactions is abandoned, end it with pg_terminate_backend", pids))
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// poll returns the server processes that may still commit an event with a time up to t.
func (h *horizon) poll(ctx context.Context, t time.Time) (awaited []int32, err error) {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var latest time.Time
	var transactions []string
	var pids []int32
	if err := h.db.WithConn(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, selectAppenders, unprepared, h.aggregate).Scan(&latest, &transactions, &pids)
	}); err != nil {
		return nil, err
	}
	open := make(map[string]time.Time, len(transactions))
	for i, id := range transactions {
		since, known := h.open[id]
		if !known {
			since = h.polled
		}
		open[id] = since
		if since.Before(t) {
			awaited = append(awaited, pids[i])
		}
	}
	h.polled, h.open = latest, open
	return awaited, nil
}
