package eventstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

const (
	rebuildAggregates  = 64              // locked by one transaction
	rebuildLockTimeout = 3 * time.Second // a waiting rebuild holds locks that the live consumer needs
	maxReported        = 10              // failed aggregates that the error of Rebuild lists
	maxBackoff         = 5 * time.Second
)

// Rebuild applies to p every event that was committed before the call and that p lacks. It reads the store, not Kafka. It
// commits every 256 events, so a later call resumes an interrupted one. It may run beside [Store.Project] and other rebuilds of p.
//
// Outages, deadlocks and [stream.Temporary] errors are retried until ctx is done. If an event is rejected or cannot be decoded,
// its aggregate stays at the previous version; Rebuild completes the others, and then returns an error that lists the first ten
// such aggregates. Any other error stops it.
func (s *Store[S, E]) Rebuild(ctx context.Context, p Projection[E]) error {
	if err := p.check(); err != nil {
		return err
	}
	r := rebuild[S, E]{store: s, projection: p}
	if err := r.run(ctx); err != nil {
		return fmt.Errorf("eventstore: rebuild of projection %q of %s: %w", p.Name, s.aggregate.Name, err)
	}
	return nil
}

// rebuild is one call of Rebuild.
type rebuild[S, E any] struct {
	store      *Store[S, E]
	projection Projection[E]
	failed     int     // aggregates
	failures   []error // the first maxReported
}

func (r *rebuild[S, E]) run(ctx context.Context) error {
	if err := r.retry(ctx, func() error { return r.store.check(ctx, nil, rebuilder) }); err != nil {
		return err
	}
	for after := (ID{}); ; {
		var page []cursor
		if err := r.retry(ctx, func() (err error) { page, err = r.list(ctx, after); return err }); err != nil {
			return err
		}
		if len(page) == 0 {
			break
		}
		after = page[len(page)-1].id
		slices.SortFunc(page, func(a, b cursor) int { return a.id.compare(b.id) }) // the server's order depends on its encoding
		if err := r.catchUp(ctx, page); err != nil {
			return err
		}
	}
	if r.failed > 0 {
		return fmt.Errorf("all aggregates but %d are up to date; correct the cause and rebuild again:\n%w", r.failed, errors.Join(r.failures...))
	}
	return nil
}

// list returns the next aggregates in key order, each with its current version as the target.
func (r *rebuild[S, E]) list(ctx context.Context, after ID) (page []cursor, err error) {
	err = r.store.access.WithConn(ctx, func(conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, `SELECT tenant, key, version, coalesce((SELECT version FROM weir_projections
				WHERE projection = $1 AND aggregate = $2 AND tenant = a.tenant AND key = a.key), 0)
			FROM weir_aggregates a WHERE aggregate = $2 AND (tenant, key) > ($3, $4) ORDER BY tenant, key LIMIT $5`,
			unprepared, r.projection.Name, r.store.aggregate.Name, after.Tenant, after.Key, rebuildAggregates)
		if err != nil {
			return err
		}
		page, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (c cursor, err error) {
			err = row.Scan(&c.id.Tenant, &c.id.Key, &c.target, &c.applied)
			return c, err
		})
		return err
	})
	return page, err
}

// catchUp advances the cursors to their targets. After a rejection, it splits them to find the aggregate at fault.
func (r *rebuild[S, E]) catchUp(ctx context.Context, cursors []cursor) error {
	left, err := r.advance(ctx, cursors)
	if !stream.IsPermanent(err) || ctx.Err() != nil {
		return err
	}
	if half := len(left) / 2; half > 0 {
		if err := r.catchUp(ctx, left[:half]); err != nil {
			return err
		}
		return r.catchUp(ctx, left[half:])
	}
	var rejected *eventError
	if errors.As(err, &rejected) { // the events before it were rolled back too
		left[0].target = rejected.version - 1
		if _, err := r.advance(ctx, left); err != nil && !stream.IsPermanent(err) {
			return err
		}
	} else { // a deferred constraint
		err = fmt.Errorf("aggregate %.200q: %w", left[0].id, err)
	}
	if r.failed++; r.failed <= maxReported {
		r.failures = append(r.failures, err)
	}
	return nil
}

// advance commits pages of events until all cursors have reached their targets. After an error, it returns those that have not.
func (r *rebuild[S, E]) advance(ctx context.Context, cursors []cursor) ([]cursor, error) {
	for {
		cursors = slices.DeleteFunc(slices.Clone(cursors), func(c cursor) bool { return c.applied >= c.target })
		if len(cursors) == 0 {
			return nil, nil
		}
		err := r.retry(ctx, func() error {
			p, t := projectionTx[S, E]{store: r.store, projection: r.projection, cursors: slices.Clone(cursors)}, tally{}
			err := r.store.access.Transact(ctx, rebuildLockTimeout, func(tx pgx.Tx) error {
				p.tx = tx
				if err := p.lock(ctx); err != nil {
					return err
				}
				if _, err := p.advance(ctx, func(event.Meta) error { t.rebuilt++; return nil }); err != nil {
					return err
				}
				return p.save(ctx)
			})
			if err == nil {
				cursors = p.cursors
				t.addTo(r.store.counters, r.projection.Name)
			}
			return r.store.access.Classify(err)
		})
		if err != nil {
			return cursors, err
		}
	}
}

// retry calls f until it succeeds, fails with an error that is not transient, or ctx is done.
func (r *rebuild[S, E]) retry(ctx context.Context, f func() error) error {
	for backoff := 20 * time.Millisecond; ; backoff = min(2*backoff, maxBackoff) {
		err := f()
		if err == nil || !r.store.isTransient(err) {
			return err
		}
		wait := backoff/2 + rand.N(backoff/2) // jitter, so that two rebuilds do not deadlock again
		if ctx.Err() == nil {
			slog.WarnContext(ctx, "transient error in a projection rebuild; retrying", "projection", r.projection.Name, "in", wait, "error", err)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return fmt.Errorf("%w; the last error was: %v", ctx.Err(), err)
		}
	}
}

func (s *Store[S, E]) isTransient(err error) bool {
	return !stream.IsPermanent(err) && (isTemporary(err) || s.access.IsTransient(err))
}
