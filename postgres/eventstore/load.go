package eventstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// Load returns the state and the version of an aggregate after the events that were appended up to asOf, by the database's
// clock. The zero time selects all committed events. An aggregate without events has the zero state and version 0.
func (s *Store[S, E]) Load(ctx context.Context, id ID, asOf time.Time) (state S, version int64, err error) {
	if err := id.check(); err != nil {
		return state, 0, s.wrap(id, err)
	}
	if err := s.ready(ctx, nil, reader); err != nil {
		return state, 0, err
	}
	var l loaded[S]
	err = s.access.WithConn(ctx, func(conn *pgx.Conn) error {
		l, err = s.load(ctx, unpreparedConn{conn}, id, bounds{version: math.MaxInt64, time: asOf})
		return err
	})
	if err != nil {
		return state, 0, s.wrap(id, err)
	}
	return l.state, l.version, nil
}

type querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

type unpreparedConn struct{ conn *pgx.Conn }

func (c unpreparedConn) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return c.conn.Query(ctx, sql, append([]any{unprepared}, args...)...)
}

// bounds selects the events to load. Both are inclusive; the zero time is no bound.
type bounds struct {
	version int64
	time    time.Time
}

type loaded[S any] struct {
	state    S
	version  int64
	replayed int // events applied after the snapshot
}

const (
	withinBounds = "aggregate = $1 AND tenant = $2 AND key = $3 AND version <= $4 AND recorded_at <= $5"
	selectEvents = "SELECT version, payload, '' FROM weir_events WHERE " + withinBounds

	// One statement reads both tables, so that it sees them at the same moment.
	selectFromSnapshot = "WITH snapshot AS (SELECT version, state, format FROM weir_snapshots WHERE " + withinBounds + `
		AND starts_with(format, $6))
		SELECT * FROM snapshot UNION ALL ` + selectEvents + " AND version > coalesce((SELECT version FROM snapshot), 0) ORDER BY 1"
)

var errBadSnapshot = errors.New("the snapshot does not decode to the state that was saved")

func (s *Store[S, E]) load(ctx context.Context, q querier, id ID, b bounds) (loaded[S], error) {
	asOf := pgtype.Timestamptz{Time: b.time.UTC().Truncate(time.Microsecond), Valid: true}
	if b.time.IsZero() {
		asOf.InfinityModifier = pgtype.Infinity
	}
	args := []any{s.aggregate.Name, id.Tenant, id.Key, b.version, asOf}
	if s.snapshots != nil {
		if l, err := s.replay(ctx, q, selectFromSnapshot, append(args, s.snapshots.format)); !errors.Is(err, errBadSnapshot) {
			return l, err
		}
	}
	return s.replay(ctx, q, selectEvents+" ORDER BY 1", args)
}

// replay applies the rows of a query as they arrive, so that a long history is never in memory.
func (s *Store[S, E]) replay(ctx context.Context, q querier, sql string, args []any) (l loaded[S], err error) {
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return l, err
	}
	defer rows.Close()
	for rows.Next() {
		var version int64
		var data []byte
		var format string // empty for an event
		if err := rows.Scan(&version, &data, &format); err != nil {
			return l, err
		}
		if format != "" {
			var ok bool
			if l.state, ok = s.snapshots.decode(data, format); !ok {
				return l, errBadSnapshot
			}
			l.version = version
			continue
		}
		if version != l.version+1 {
			return l, missingEvent(l.version + 1)
		}
		e, err := s.decode(version, data)
		if err != nil {
			return l, err
		}
		if err := s.apply(&l, version, e); err != nil {
			return l, err
		}
		l.replayed++
	}
	return l, rows.Err()
}

func missingEvent(version int64) error {
	return dataError(fmt.Errorf("event %d is not in table weir_events: it belongs to another database, row-level security "+
		"hides it, or it was lost in a restore or deleted", version))
}
