package eventstore

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/stream"
)

var errOvertaken = errors.New("the Ordered projection has applied later events before this event, because this event was rejected " +
	"earlier or the database's clock was set back; applying it now could give rows that differ from those of a rebuild" + remedy.List(
	"rebuild the projection under a new name or from an empty table, once the clock has passed the latest event",
	"if the order of this event does not matter, call Rebuild without Ordered",
))

// A position is the last event that an Ordered projection has applied, within one transaction. It only moves forward, so the projection
// receives its events in the same order however often, and whenever, they are tried.
type position struct {
	projection, aggregate string

	// row has the event's time, in Unix microseconds, as its version. It has the zero ID, which no aggregate has, so it is locked first, and
	// deleting a projection's progress resets it too.
	row cursor
	id  ID // zero until the transaction has applied an event
}

// moveTo returns a permanent error if an event precedes the position.
func (p *position) moveTo(ctx context.Context, tx pgx.Tx, m event.Meta) error {
	var overtaken bool
	switch micros := m.Time.UnixMicro(); {
	case micros != p.row.applied:
		overtaken = micros < p.row.applied
	case p.id != ID{}:
		overtaken = idOf(m).compare(p.id) < 0
	default:
		if err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM weir_events e
			WHERE aggregate = $2 AND recorded_at = $3 AND (tenant, key) > ($4, $5) AND version <= (SELECT version FROM weir_projections
				WHERE projection = $1 AND aggregate = $2 AND tenant = e.tenant AND key = e.key))`,
			unprepared, p.projection, p.aggregate, m.Time, m.Tenant, m.AggregateID).Scan(&overtaken); err != nil {
			return err
		}
	}
	if overtaken {
		return stream.Permanent(errOvertaken)
	}
	p.row.applied, p.id = m.Time.UnixMicro(), idOf(m)
	return nil
}
