package eventstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

const (
	catchUpLockTimeout = 3 * time.Second // a waiting transaction holds locks that the live consumer needs

	// maxEarlyAttempts limits how often a held-back aggregate is tried at its own events, because each failure costs a transaction.
	maxEarlyAttempts = 4
)

// listSize is the number of events that one query lists. It is large because each query scans a table without the time index.
var listSize = 50_000

// catchUp applies the events that a projection lacks in time order, in transactions of its own. A rebuild is one catchUp, and
// an Ordered projection runs one before each batch. Concurrent ones keep the order, because each waits for the progress rows of an
// earlier event before it applies a later one.
type catchUp[S, E any] struct {
	store      *Store[S, E]
	projection Projection[E]
	retry      func(context.Context, func() error) error // runs each database operation
	count      func(*tally, event.Meta)                  // counts an applied event
	stops      bool                                      // at a rejected event, so that a corrected program can apply it in order

	committed tally
	held      map[ID]*heldBack
}

// heldBack is an aggregate whose next event was rejected.
type heldBack struct {
	err      error
	target   int64 // the last version listed
	attempts int
	rank     int // orders aggregates by their first rejection
}

// listedEvent is an event's place in time order.
type listedEvent struct {
	eventRef
	time    time.Time
	applied int64 // the projection's version of the aggregate
}

// run applies the events with a time from from to until. until must not be after the latest visible event.
func (c *catchUp[S, E]) run(ctx context.Context, from, until time.Time) error {
	if c.projection.Ordered {
		if err := c.retry(ctx, func() error { return c.store.horizon.await(ctx, until) }); err != nil {
			return err
		}
	}
	c.held = map[ID]*heldBack{}
	for last, more := (listedEvent{time: from}), true; more; {
		var listed []listedEvent
		if err := c.retry(ctx, func() (err error) { listed, err = c.list(ctx, last, until); return err }); err != nil {
			return err
		}
		var steps []eventRef
		for _, last = range listed {
			if last.version > last.applied {
				steps = append(steps, last.eventRef)
			}
		}
		if err := c.applyAll(ctx, steps); err != nil {
			return err
		}
		more = len(listed) == listSize
	}
	return c.retryHeld(ctx)
}

func (c *catchUp[S, E]) list(ctx context.Context, after listedEvent, until time.Time) (listed []listedEvent, err error) {
	err = c.store.access.WithConn(ctx, func(conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, `SELECT e.*, coalesce((SELECT version FROM weir_projections
				WHERE projection = $1 AND aggregate = $2 AND tenant = e.tenant AND key = e.key), 0)
			FROM (SELECT recorded_at, tenant, key, version FROM weir_events WHERE aggregate = $2 AND recorded_at BETWEEN $3 AND $4
				AND (recorded_at, tenant, key, version) > ($3, $5, $6, $7) ORDER BY 1, 2, 3, 4 LIMIT $8) e ORDER BY 1, 2, 3, 4`,
			unprepared, c.projection.Name, c.store.aggregate.Name, after.time, until, after.id.Tenant, after.id.Key, after.version, listSize)
		if err != nil {
			return err
		}
		listed, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (e listedEvent, err error) {
			err = row.Scan(&e.time, &e.id.Tenant, &e.id.Key, &e.version, &e.applied)
			return e, err
		})
		return err
	})
	return listed, err
}

// retryHeld tries the held-back aggregates again for as long as that applies an event. An event may depend on a later one of
// another aggregate, if its transaction appended it first and then waited for the other. The position of an Ordered projection
// rejects such an event.
func (c *catchUp[S, E]) retryHeld(ctx context.Context) error {
	for len(c.held) > 0 {
		var steps []eventRef
		for _, id := range c.heldIDs() {
			steps, c.held[id].attempts = append(steps, eventRef{id, c.held[id].target}), 0
		}
		before := c.committed
		if err := c.applyAll(ctx, steps); err != nil || c.committed == before {
			return err
		}
	}
	return nil
}

func (c *catchUp[S, E]) heldIDs() []ID {
	return slices.SortedFunc(maps.Keys(c.held), func(a, b ID) int { return cmp.Or(c.held[a].rank-c.held[b].rank, a.compare(b)) })
}

func (c *catchUp[S, E]) applyAll(ctx context.Context, steps []eventRef) error {
	for chunk := range slices.Chunk(steps, pageSize) {
		if err := c.apply(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}

// apply takes the steps in order. Unless c.stops, it holds back an aggregate whose event is rejected, and continues with the others.
func (c *catchUp[S, E]) apply(ctx context.Context, steps []eventRef) error {
	for steps = c.admit(steps); len(steps) > 0; steps = c.admit(steps) {
		left, err := c.commitPage(ctx, steps)
		rejected, known := errors.AsType[*eventError](err)
		switch {
		case err == nil:
			c.release(steps[:len(steps)-len(left)])
			steps = left
		case !stream.IsPermanent(err) || ctx.Err() != nil:
			return err
		case known:
			i := slices.IndexFunc(steps, func(s eventRef) bool { return s.id == rejected.id && s.version >= rejected.version })
			rolledBack := append(slices.Clone(steps[:i]), eventRef{rejected.id, rejected.version - 1})
			if err := c.apply(ctx, rolledBack); err != nil {
				return err
			}
			if c.stops {
				return err
			}
			c.hold(steps[i], err)
			steps = steps[i+1:]
		case len(steps) == 1: // a deferred constraint, which names no event
			if err = fmt.Errorf("aggregate %.200q: %w", steps[0].id, err); c.stops {
				return err
			}
			c.hold(steps[0], err)
			return nil
		default:
			if err := c.apply(ctx, steps[:len(steps)/2]); err != nil {
				return err
			}
			steps = steps[len(steps)/2:]
		}
	}
	return nil
}

// admit returns the steps without those of aggregates that have used up their attempts, which retryHeld takes later.
func (c *catchUp[S, E]) admit(steps []eventRef) []eventRef {
	return slices.DeleteFunc(slices.Clone(steps), func(s eventRef) bool {
		h := c.held[s.id]
		if h != nil {
			h.target = max(h.target, s.version)
		}
		return h != nil && h.attempts >= maxEarlyAttempts
	})
}

func (c *catchUp[S, E]) hold(step eventRef, err error) {
	h := c.held[step.id]
	if h == nil {
		h = &heldBack{rank: len(c.held)}
		c.held[step.id] = h
	}
	if h.err == nil || !errors.Is(err, errOvertaken) { // keep the reason why it was overtaken
		h.err = err
	}
	h.target, h.attempts = max(h.target, step.version), h.attempts+1
}

// release ends the hold of the aggregates that the completed steps have brought up to date.
func (c *catchUp[S, E]) release(completed []eventRef) {
	for _, s := range completed {
		if h := c.held[s.id]; h != nil && s.version >= h.target {
			delete(c.held, s.id)
		}
	}
}

// commitPage applies up to pageSize events in one transaction, and returns the steps that are not complete.
func (c *catchUp[S, E]) commitPage(ctx context.Context, steps []eventRef) (left []eventRef, err error) {
	err = c.retry(ctx, func() error {
		var t tally
		err := c.store.access.Transact(ctx, catchUpLockTimeout, func(tx pgx.Tx) error {
			p := newProjectionTx(c.store, c.projection, tx, steps)
			if err := p.lock(ctx); err != nil {
				return err
			}
			if _, err := p.advance(ctx, func(m event.Meta) error { c.count(&t, m); return nil }); err != nil {
				return err
			}
			left = p.steps
			return p.save(ctx)
		})
		if err == nil {
			c.committed.add(t)
			t.addTo(c.store.counters, c.projection.Name)
		}
		return c.store.access.Classify(err)
	})
	return left, err
}
