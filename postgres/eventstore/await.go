package eventstore

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	firstPoll = 2 * time.Millisecond
	maxPoll   = 100 * time.Millisecond
)

// Await waits until the named projection has applied the aggregate's events up to version, as returned by [Store.Execute] or
// [Store.Append]. A query of the read model that starts afterwards sees their effects.
//
// Await polls the database at intervals of up to 100 ms, also through outages, and holds no connection in between. Give ctx a
// deadline: a projection that is stopped, misspelled or has rejected an event never arrives. The error then wraps ctx.Err().
func (s *Store[S, E]) Await(ctx context.Context, projection string, id ID, version int64) error {
	if err := cmp.Or(checkName("the projection's name", projection), id.check()); err != nil {
		return s.wrap(id, err)
	}
	status := "the database has not responded"
	for wait := firstPoll; ; wait = min(wait+wait/2, maxPoll) {
		switch applied, err := s.progress(ctx, projection, id); {
		case err == nil && applied >= version:
			return nil
		case err == nil:
			status = fmt.Sprintf("it is at version %d", applied)
		case ctx.Err() != nil:
		case s.isTransient(err):
			status = "the last error was: " + err.Error()
		default:
			return s.wrap(id, err)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return s.wrap(id, fmt.Errorf("waiting for projection %q to reach version %d: %w; %s", projection, version, ctx.Err(), status))
		}
	}
}

// progress returns the last version of an aggregate that a projection has applied.
func (s *Store[S, E]) progress(ctx context.Context, projection string, id ID) (version int64, err error) {
	if err := s.ready(ctx, nil, awaiter); err != nil {
		return 0, err
	}
	err = s.access.WithConn(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT coalesce((SELECT version FROM weir_projections
			WHERE projection = $1 AND aggregate = $2 AND tenant = $3 AND key = $4), 0)`,
			unprepared, projection, s.aggregate.Name, id.Tenant, id.Key).Scan(&version)
	})
	return version, err
}
