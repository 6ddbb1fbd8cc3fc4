package eventstore

import (
	"context"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

// afterLatestEvent is a time after the visible events of the store $1. It ignores those over a minute ahead, so that a clock that was once
// wrong by years does not determine all later times. At SERIALIZABLE, the read would make all concurrent commands conflict.
const afterLatestEvent = `CASE WHEN current_setting('transaction_isolation') <> 'serializable' THEN (
	SELECT e.recorded_at + interval '1 microsecond' FROM weir_events e
	WHERE e.aggregate = $1 AND e.recorded_at < statement_timestamp() + interval '1 minute' ORDER BY e.recorded_at DESC LIMIT 1) END`

// An eventClock keeps the times of a store's events increasing when the server's clock is set back. That needs the time index, as do the
// Ordered projections that depend on it.
type eventClock struct{ indexed atomic.Bool }

func (c *eventClock) findIndex(ctx context.Context, conn *pgx.Conn) error {
	found, err := hasTimeIndex(ctx, conn)
	if err == nil {
		c.indexed.Store(found)
	}
	return err
}

// now returns the SQL expression for the time of a new event of the store $1.
func (c *eventClock) now() string {
	if c.indexed.Load() {
		return "greatest(clock_timestamp(), " + afterLatestEvent + ")"
	}
	return "clock_timestamp()"
}
