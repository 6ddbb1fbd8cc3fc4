package eventstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/stream"
)

// Projection defines a read model: tables in the store's database that are derived from its events.
type Projection[E any] struct {
	// Name identifies the projection's progress in the database. A projection with a new name starts from the first event.
	Name string

	// Apply writes one event to the read model. Each event takes effect exactly once, in the order of its aggregate. Unless
	// Ordered is set, different aggregates are in no particular order, and may be applied concurrently. Apply must have no effect
	// outside tx, because it is called again after a rollback.
	//
	// An error or a panic rejects the event, which holds back its aggregate only. The exceptions are retried: a timeout, a network
	// error, a [stream.Temporary] error, and a server error that [postgres.Batch] does not blame on a record, such as a missing table.
	//
	// The envelope is the stored one: Type and Schema are those before any upcasting.
	Apply func(ctx context.Context, tx pgx.Tx, m event.Meta, e E) error

	// Ordered makes [Store.Project] apply the events of all aggregates in the order of their times, as [Store.Rebuild] does, whatever
	// their Kafka partitions. Set it if one aggregate's rows depend on another's, as with a unique index on a name that one aggregate
	// releases and another takes. Partitions then wait for each other, and a new projection first applies all past events.
	//
	// An event is applied only once no open transaction can commit an earlier one. A transaction that has appended events therefore delays
	// the projection until it ends, and must not wait for it.
	//
	// An event is never applied after a later one, so the order is the same live and in a rebuild. Under the error policy Fail, the
	// projection stops at a rejected event. Under others, that aggregate stays behind until the projection is rebuilt from the start.
	Ordered bool
}

func (p Projection[E]) check() error {
	err := checkName("Projection.Name", p.Name)
	if err == nil && p.Apply == nil {
		err = fmt.Errorf("projection %q has no Apply function", p.Name)
	}
	if err != nil {
		return stream.Permanent(fmt.Errorf("eventstore: %w", err))
	}
	return nil
}

// Project returns a database sink, for [stream.Stream.Into], that keeps p up to date with the records of [Store.Topic].
//
// A record's headers name an aggregate and a version. The sink applies that aggregate's events up to that version, reading them
// from the store, so it skips duplicates and fills gaps. Filtering or changing records upstream does not change what p receives.
//
// The stream's error policy applies to a record that is not an event of this store, and to one whose event, or an earlier
// event of the aggregate, is rejected or cannot be decoded. Only that aggregate stays behind. Once the cause is corrected, its
// next record, a redrive or [Store.Rebuild] brings it up to date, within the limits of [Projection.Ordered].
func (s *Store[S, E]) Project(p Projection[E]) stream.Database[string, E] {
	sink := &projectionSink[S, E]{store: s, projection: p}
	sink.Database = postgres.Batch(s.db, sink.write)
	return sink
}

type projectionSink[S, E any] struct {
	stream.Database[string, E] // stores the Kafka offsets, and fences outdated writers

	store      *Store[S, E]
	projection Projection[E]
}

// tallyKey is the context key of the *tally of a call of Apply.
type tallyKey struct{}

func (s *projectionSink[S, E]) Check(ctx context.Context) error {
	if err := s.projection.check(); err != nil {
		return err
	}
	r := projector
	if s.projection.Ordered {
		r = orderedProjector
	}
	if err := s.store.check(ctx, nil, r); err != nil {
		return err
	}
	tally{}.addTo(s.store.counters, s.projection.Name)
	return s.Database.Check(ctx)
}

func (s *projectionSink[S, E]) Apply(ctx context.Context, c stream.Claim, records []stream.Record[string, E], position int64) error {
	if err := s.projection.check(); err != nil {
		return err
	}
	var t tally
	applied, err := s.applyInOrder(ctx, records)
	if err == nil {
		err = s.Database.Apply(context.WithValue(ctx, tallyKey{}, &t), c, records, position)
	}
	if err != nil {
		return fmt.Errorf("projection %q of %s: %w", s.projection.Name, s.store.aggregate.Name, err)
	}
	t.duplicate -= applied
	t.addTo(s.store.counters, s.projection.Name)
	return nil
}

// applyInOrder brings an Ordered projection up to the time of the latest record, and returns how many of the records' events it
// applied. It reports no invalid record, nor a rejected event that the error policy lets it pass: write meets them again, and returns the
// error for the right record.
func (s *projectionSink[S, E]) applyInOrder(ctx context.Context, records []stream.Record[string, E]) (applied int, err error) {
	if !s.projection.Ordered || len(records) == 0 {
		return 0, nil
	}
	var tenants, keys []string
	var versions []int64
	received := map[eventRef]bool{}
	for _, r := range records {
		if m, err := s.envelope(r); err == nil {
			received[eventRef{idOf(m), m.Version}] = true
			tenants, keys, versions = append(tenants, m.Tenant), append(keys, m.AggregateID), append(versions, m.Version)
		}
	}
	var until time.Time // from the store: with a wrong time in a header, write would apply an event before earlier ones
	var resume int64    // see position
	if err := s.store.access.WithConn(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT coalesce(max((SELECT recorded_at FROM weir_events
				WHERE aggregate = $2 AND tenant = r.tenant AND key = r.key AND version = r.version)), 'epoch'),
			coalesce((SELECT version FROM weir_projections WHERE projection = $1 AND aggregate = $2 AND tenant = '' AND key = ''), 0)
			FROM unnest($3::text[], $4::text[], $5::bigint[]) r(tenant, key, version)`,
			unprepared, s.projection.Name, s.store.aggregate.Name, tenants, keys, versions).Scan(&until, &resume)
	}); err != nil {
		return 0, err
	}
	c := catchUp[S, E]{
		store: s.store, projection: s.projection, stops: ctx.Value(tablehooks.StopsAtRejection{}) == true,
		retry: func(_ context.Context, f func() error) error { return f() }, // the app retries, and reports the error meanwhile
		count: func(t *tally, m event.Meta) {
			if received[eventRef{idOf(m), m.Version}] {
				t.applied++
			} else {
				t.filled++
			}
		},
	}
	err = c.run(ctx, time.UnixMicro(resume), until)
	return c.committed.applied, err
}

// eventRef identifies an event by its position.
type eventRef struct {
	id      ID
	version int64
}

func (s *projectionSink[S, E]) write(ctx context.Context, tx pgx.Tx, records []stream.Record[string, E]) error {
	steps, eventIDs := make([]eventRef, 0, len(records)), map[eventRef][]string{}
	for _, r := range records {
		m, err := s.envelope(r)
		if err != nil {
			return err
		}
		ref := eventRef{idOf(m), m.Version}
		steps, eventIDs[ref] = append(steps, ref), append(eventIDs[ref], m.ID)
	}
	p := newProjectionTx(s.store, s.projection, tx, steps)
	t := ctx.Value(tallyKey{}).(*tally)
	visit := func(m event.Meta) error {
		ids := eventIDs[eventRef{idOf(m), m.Version}]
		if i := slices.IndexFunc(ids, func(id string) bool { return id != m.ID }); i >= 0 {
			return stream.Permanent(fmt.Errorf("the record has event ID %.80q, but the stored event has %s; the record belongs to another "+
				"database, or this one was restored from a backup", ids[i], m.ID))
		}
		if len(ids) == 0 {
			t.filled++
		} else {
			t.applied++
		}
		return nil
	}
	err := p.lock(ctx)
	for more := true; more && err == nil; {
		more, err = p.advance(ctx, visit)
	}
	if t.duplicate = len(records) - t.applied; err != nil || t.applied == 0 {
		return err
	}
	return p.save(ctx)
}

// envelope returns the envelope of a record, or a permanent error if the store cannot have published it.
func (s *projectionSink[S, E]) envelope(r stream.Record[string, E]) (event.Meta, error) {
	m, err := event.Read(r.Headers)
	switch name := s.store.aggregate.Name; {
	case err != nil:
	case m.Aggregate != name:
		err = fmt.Errorf("its aggregate header is %.80q, not %q; if the topic is shared, filter the stream", m.Aggregate, name)
	case m.Version < 1:
		err = errors.New("its aggregate-version header is missing or less than 1")
	default:
		err = idOf(m).check()
	}
	if err != nil {
		return m, stream.Permanent(fmt.Errorf("the record is not an event of this store: %w", err))
	}
	return m, nil
}
