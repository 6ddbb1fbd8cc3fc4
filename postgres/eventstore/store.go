package eventstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/kafka/topicname"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/internal/dbaccess"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// unprepared overrides the pool's query mode with one that keeps no state in the server's session, which a pooler in
// transaction mode does not preserve. Commands use the pool's own mode, as outbox.Write does.
const unprepared = pgx.QueryExecModeExec

// defaultMaxEventBytes leaves room for the key and the headers below Kafka's default limit of 1 MiB.
const defaultMaxEventBytes = 900_000

// Aggregate defines a type of aggregate, with state S and events E. Name, Topic, Events and Apply are required.
type Aggregate[S, E any] struct {
	Name   string         // such as "order"; it is stored with the events, so it must not change
	Topic  string         // the Kafka topic to which the outbox relay publishes the events
	Events serde.Serde[E] // usually an event.Union, which also converts events of older schema versions

	// Apply returns the state after an event. The first event is applied to the zero S. Apply may modify the state that it
	// receives. It must depend on its arguments only, because it runs again on every load.
	Apply func(S, E) S

	// SnapshotEvery is the number of events after which the state is cached in a snapshot. Zero disables snapshots.
	SnapshotEvery int
	// SnapshotVersion must be changed when Apply changes, so that existing snapshots are ignored. A change to the fields of S,
	// to the types in its interfaces or to its decoding is detected without it.
	SnapshotVersion int
	// Snapshots encodes S, without loss. The default is serde.Default, which rejects types with unexported fields.
	Snapshots serde.Serde[S]

	// MaxEventBytes limits the size of an encoded event, because one that Kafka rejects blocks the relay. The default is 900,000.
	MaxEventBytes int
}

// Store holds the aggregates of one type. It is safe for concurrent use.
type Store[S, E any] struct {
	aggregate Aggregate[S, E]
	db        *postgres.DB
	access    dbaccess.DB
	err       error             // why the definition is invalid
	snapshots *snapshotCodec[S] // nil if disabled
	clock     eventClock
	horizon   *horizon
	counters  *prometheus.CounterVec
	checked   [roleCount]atomic.Bool
}

// New returns the store of the aggregates that a defines. It does not connect: the first call of each method checks the
// definition, creates missing tables and validates existing ones. Call [Store.Check] to do that at startup.
func New[S, E any](db *postgres.DB, a Aggregate[S, E]) *Store[S, E] {
	a.MaxEventBytes = cmp.Or(a.MaxEventBytes, defaultMaxEventBytes)
	s := &Store[S, E]{aggregate: a, db: db, access: dbaccess.Of(db), counters: newCounters(a.Name)}
	s.horizon = newHorizon(s.access, a.Name)
	switch s.err = checkName("Aggregate.Name", a.Name); {
	case s.err != nil:
	case db == nil:
		s.err = errors.New("the DB is nil")
	case a.Topic == "" || a.Events == nil || a.Apply == nil:
		s.err = errors.New("the fields Topic, Events and Apply of Aggregate are required")
	case !topicname.IsValid(a.Topic): // one event for such a topic would block the relay
		s.err = fmt.Errorf("Aggregate.Topic is %.80q; a topic name has up to 249 letters, digits, dots, hyphens and underscores", a.Topic)
	case a.SnapshotEvery < 0 || a.MaxEventBytes < 0:
		s.err = errors.New("the fields SnapshotEvery and MaxEventBytes of Aggregate must not be negative")
	case a.SnapshotEvery > 0:
		s.snapshots, s.err = newSnapshotCodec(a.Snapshots, a.SnapshotVersion)
	}
	return s
}

// Topic returns the topic of the events, for [stream.Topology.Stream]. Its keys are those of [ID.String]. If E is an
// interface type, also pass the topic's Value serde to [stream.Topology.Use].
func (s *Store[S, E]) Topic() stream.Topic[string, E] {
	return stream.NewTopic(s.aggregate.Topic, serde.String, s.aggregate.Events)
}

// Check verifies that commands can run: it checks the definition, creates missing tables, and validates their columns, keys,
// trigger and privileges. The error is [stream.Permanent] unless the database is unavailable.
func (s *Store[S, E]) Check(ctx context.Context) error { return s.check(ctx, nil, writer) }

// check prepares the serde and the tables for a role. held is the caller's transaction, or nil.
func (s *Store[S, E]) check(ctx context.Context, held pgx.Tx, r role) error {
	if s.err != nil {
		return stream.Permanent(fmt.Errorf("eventstore: invalid definition of aggregate %q: %w", s.aggregate.Name, s.err))
	}
	err := s.prepareSerde(ctx, r)
	if err == nil {
		err = s.access.Prepare(ctx, held, r.tables(s.snapshots != nil, &s.clock)...)
	}
	s.checked[r].Store(err == nil)
	if err != nil {
		return fmt.Errorf("eventstore: %w", err)
	}
	return nil
}

func (s *Store[S, E]) prepareSerde(ctx context.Context, r role) error {
	p := serde.PreparerOf(s.aggregate.Events)
	if p == nil || r == awaiter {
		return nil
	}
	err := p.Prepare(ctx, serde.Use{Topic: s.aggregate.Topic})
	if err == nil && r == writer {
		err = p.Prepare(ctx, serde.Use{Topic: s.aggregate.Topic, Write: true})
	}
	return permanentUnlessTemporary(err)
}

// ready runs check until it has succeeded once. Its error is never permanent: in a postgres.Batch function, that would
// apply the error policy to records that are not at fault.
func (s *Store[S, E]) ready(ctx context.Context, held pgx.Tx, r role) error {
	if s.checked[r].Load() {
		return nil
	}
	err := s.check(ctx, held, r)
	if stream.IsPermanent(err) {
		return errors.New(err.Error())
	}
	return err
}

// wrap adds the aggregate's name and ID to an error.
func (s *Store[S, E]) wrap(id ID, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("eventstore: %s %.200q: %w", s.aggregate.Name, id, err)
}

// decode decodes a stored event.
func (s *Store[S, E]) decode(version int64, payload []byte) (E, error) {
	e, err := s.aggregate.Events.Decode(payload)
	if err != nil {
		return e, dataError(fmt.Errorf("cannot decode event %d: %w", version, err))
	}
	return e, nil
}

// apply adds one event to l. A panic of the aggregate's Apply function becomes an error, so that it affects one aggregate only.
func (s *Store[S, E]) apply(l *loaded[S], version int64, e E) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = dataError(fmt.Errorf("Aggregate.Apply panicked on event %d: %v\n%s", version, p, debug.Stack()))
		}
	}()
	l.state, l.version = s.aggregate.Apply(l.state, e), version
	return nil
}

// dataError marks err as a fault of one aggregate's events, unless a retry can resolve it.
func dataError(err error) error {
	if isTemporary(err) {
		return err
	}
	return &dbaccess.DataError{Err: err}
}

func permanentUnlessTemporary(err error) error {
	if err == nil || isTemporary(err) {
		return err
	}
	return stream.Permanent(err)
}

func isTemporary(err error) bool {
	_, ok := errors.AsType[*serde.TemporaryError](err)
	return ok
}
