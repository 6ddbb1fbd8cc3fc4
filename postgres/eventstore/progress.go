package eventstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime/debug"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/stream"
)

// pageSize limits the events that are in memory at once, and those in one transaction of a rebuild.
const pageSize = 256

// cursor is the progress of a projection in one aggregate.
type cursor struct {
	id       ID
	applied  int64 // the last version applied; valid only while the progress row is locked
	selected int64 // the last version that nextPage has selected
}

// eventError is a failure to apply one event.
type eventError struct {
	id      ID
	version int64
	err     error
}

func (e *eventError) Error() string {
	return fmt.Sprintf("aggregate %.200q, version %d: %v", e.id, e.version, e.err)
}

func (e *eventError) Unwrap() error { return e.err }

// projectionTx is a transaction that advances a projection. The live consumer and rebuilds both use it, and both read the
// events from weir_events, which is why they produce the same rows.
type projectionTx[S, E any] struct {
	store      *Store[S, E]
	projection Projection[E]
	tx         pgx.Tx
	steps      []eventRef // each advances an aggregate to a version; they are taken in order
	cursors    []*cursor  // sorted by ID, so that concurrent transactions lock in the same order
	byID       map[ID]*cursor
	position   *position // nil unless the projection is Ordered
}

func newProjectionTx[S, E any](s *Store[S, E], projection Projection[E], tx pgx.Tx, steps []eventRef) *projectionTx[S, E] {
	p := &projectionTx[S, E]{store: s, projection: projection, tx: tx, steps: steps, byID: map[ID]*cursor{}}
	for _, step := range steps {
		if p.byID[step.id] == nil {
			p.byID[step.id] = &cursor{id: step.id}
		}
	}
	if projection.Ordered {
		p.position = &position{projection: projection.Name, aggregate: s.aggregate.Name}
		p.byID[ID{}] = &p.position.row
	}
	p.cursors = slices.SortedFunc(maps.Values(p.byID), func(a, b *cursor) int { return a.id.compare(b.id) })
	return p
}

// lock creates and locks the progress rows, and reads their versions.
func (p *projectionTx[S, E]) lock(ctx context.Context) error {
	tenants, keys, _ := p.columns()
	rows, err := p.tx.Query(ctx, `INSERT INTO weir_projections AS p (projection, aggregate, tenant, key, version)
		SELECT $1, $2, tenant, key, 0 FROM unnest($3::text[], $4::text[]) WITH ORDINALITY c(tenant, key, n) ORDER BY n
		ON CONFLICT (projection, aggregate, tenant, key) DO UPDATE SET version = p.version RETURNING tenant, key, version`,
		unprepared, p.projection.Name, p.store.aggregate.Name, tenants, keys)
	if err != nil {
		return err
	}
	versions := make(map[ID]int64, len(p.cursors))
	var id ID
	var version int64
	if _, err := pgx.ForEachRow(rows, []any{&id.Tenant, &id.Key, &version}, func() error { versions[id] = version; return nil }); err != nil {
		return err
	}
	for _, c := range p.cursors {
		var locked bool
		if c.applied, locked = versions[c.id]; !locked {
			return errors.New("a trigger on table weir_projections discarded or changed a row; drop that trigger")
		}
	}
	return nil
}

func (p *projectionTx[S, E]) columns() (tenants, keys []string, applied []int64) {
	for _, c := range p.cursors {
		tenants, keys, applied = append(tenants, c.id.Tenant), append(keys, c.id.Key), append(applied, c.applied)
	}
	return tenants, keys, applied
}

// save stores the versions in the locked rows.
func (p *projectionTx[S, E]) save(ctx context.Context) error {
	tenants, keys, applied := p.columns()
	// An upsert finds each row through the index, whereas the plan of a join depends on the table's statistics.
	_, err := p.tx.Exec(ctx, `INSERT INTO weir_projections AS p (projection, aggregate, tenant, key, version)
		SELECT $1, $2, * FROM unnest($3::text[], $4::text[], $5::bigint[])
		ON CONFLICT (projection, aggregate, tenant, key) DO UPDATE SET version = excluded.version WHERE p.version < excluded.version`,
		unprepared, p.projection.Name, p.store.aggregate.Name, tenants, keys, applied)
	return err
}

// span is a run of consecutive versions of one aggregate.
type span struct {
	cursor      *cursor
	after, last int64
}

// nextPage selects up to pageSize events that the steps need, and removes the steps that those events complete.
func (p *projectionTx[S, E]) nextPage() (spans []span) {
	for room := int64(pageSize); len(p.steps) > 0 && room > 0; {
		step := p.steps[0]
		c := p.byID[step.id]
		after := max(c.applied, c.selected)
		if n := min(room, step.version-after); n > 0 {
			spans, c.selected, room = append(spans, span{c, after, after + n}), after+n, room-n
		}
		if max(after, c.selected) >= step.version {
			p.steps = p.steps[1:]
		}
	}
	return spans
}

func (p *projectionTx[S, E]) read(ctx context.Context, spans []span) ([]storedEvent, error) {
	var tenants, keys []string
	var after, last []int64
	for _, s := range spans {
		tenants, keys = append(tenants, s.cursor.id.Tenant), append(keys, s.cursor.id.Key)
		after, last = append(after, s.after), append(last, s.last)
	}
	// OFFSET 0 keeps the subquery from being turned into a join, so that it is always one index scan per span.
	return p.store.queryEvents(ctx, p.tx, `SELECT e.* FROM unnest($2::text[], $3::text[], $4::bigint[], $5::bigint[])
		WITH ORDINALITY s(tenant, key, after, last, n), LATERAL (
			SELECT `+eventColumns+` FROM weir_events
			WHERE aggregate = $1 AND tenant = s.tenant AND key = s.key AND version > s.after AND version <= s.last OFFSET 0) e
		ORDER BY s.n, e.version`, tenants, keys, after, last)
}

// advance applies the next page of events, and reports whether there were any. visit is called before each event.
func (p *projectionTx[S, E]) advance(ctx context.Context, visit func(event.Meta) error) (bool, error) {
	spans := p.nextPage()
	if len(spans) == 0 {
		return false, nil
	}
	events, err := p.read(ctx, spans)
	if err != nil {
		return false, err
	}
	for _, s := range spans {
		for c := s.cursor; c.applied < s.last; c.applied, events = c.applied+1, events[1:] {
			version := c.applied + 1
			if len(events) == 0 || idOf(events[0].meta) != c.id || events[0].meta.Version != version {
				err = missingEvent(version)
			} else if err = visit(events[0].meta); err == nil {
				err = p.apply(ctx, events[0])
			}
			if err == nil && p.position != nil { // after Apply, so that an event that is still rejected reports that cause
				err = p.position.moveTo(ctx, p.tx, events[0].meta)
			}
			if err != nil {
				return false, &eventError{c.id, version, err}
			}
		}
	}
	return true, nil
}

func idOf(m event.Meta) ID { return ID{m.Tenant, m.AggregateID} }

func (p *projectionTx[S, E]) apply(ctx context.Context, e storedEvent) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = stream.Permanent(fmt.Errorf("the projection panicked: %v\n%s", r, debug.Stack()))
		}
	}()
	value, err := p.store.decode(e.meta.Version, e.payload)
	if err != nil {
		return err
	}
	if err := p.projection.Apply(ctx, borrowedTx{p.tx}, e.meta, value); err != nil {
		if p.isRejection(ctx, err) {
			return stream.Permanent(err)
		}
		return err
	}
	switch conn := p.tx.Conn().PgConn(); {
	case conn.IsBusy():
		return errors.New("the projection's Apply function returned with a query still running; close all rows and batch results")
	case !conn.IsClosed() && conn.TxStatus() != 'T':
		return errors.New("the projection's Apply function returned nil, but a statement failed or ended the transaction; " +
			"return the errors of all statements")
	}
	return nil
}

// isRejection reports whether the event is to blame for an error of the projection's Apply function, such as pgx.ErrNoRows. An error of
// unknown cause is blamed on the event, unlike in a postgres.Batch function: a retry would block all other aggregates, whereas a rejected
// event stays in the store and is applied later. The server's errors are classified by their code, when the transaction ends.
func (p *projectionTx[S, E]) isRejection(ctx context.Context, err error) bool {
	if conn := p.tx.Conn().PgConn(); ctx.Err() != nil || conn.IsClosed() || conn.IsBusy() {
		return false
	}
	_, server := errors.AsType[*pgconn.PgError](err)
	return !server && !errors.Is(err, errBorrowed) && !isOutage(err)
}

// isOutage reports whether err is marked as temporary, or comes from a timeout or a network operation.
func isOutage(err error) bool {
	_, network := errors.AsType[*net.OpError](err) // not net.Error, which the error for a malformed URL implements too
	_, connect := errors.AsType[*pgconn.ConnectError](err)
	return network || connect || isTemporary(err) || errors.Is(err, context.DeadlineExceeded)
}

// borrowedTx keeps a projection from committing its rows without their progress.
type borrowedTx struct{ pgx.Tx }

var errBorrowed = errors.New("a projection must not commit or roll back its transaction")

func (borrowedTx) Commit(context.Context) error   { return errBorrowed }
func (borrowedTx) Rollback(context.Context) error { return errBorrowed }
