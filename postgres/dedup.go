package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/stream"
)

const processedEvents = "processed_events"

// EventID identifies an event for deduplication with [Once].
type EventID struct {
	Tenant    string
	Event     string // unique within the tenant
	Aggregate string // entity that the event belongs to; stored but not compared
	Version   int64  // version of the aggregate; stored but not compared
}

// Once makes an [Upsert] or [Insert] sink skip duplicate events, such as those from an at-least-once producer. The function id
// extracts the event's unique ID from a record value. consumer is a name that you choose for this sink: each event is applied
// once per consumer name.
//
// Event IDs are stored in the table processed_events, in the same transaction as the rows. Delete old entries once duplicates can
// no longer arrive. Tombstones have no event ID and are always applied.
func Once[V any](consumer string, id func(V) EventID) TableOption {
	return func(o *tableOptions) { o.consumer, o.event = consumer, id }
}

// errNoEvent is returned for an empty event ID, which would make all such events duplicates of each other.
var errNoEvent = errors.New("event has no ID: postgres.EventID.Event is empty")

// Once marks the event id as processed, within transaction tx. It returns true if the event is new, and false if it is a
// duplicate that the caller should skip. consumer is a name that you choose for the calling code: events are tracked separately
// for each name. Use Once to deduplicate events in [Batch] functions or other database code.
func (db *DB) Once(ctx context.Context, tx pgx.Tx, consumer string, id EventID) (first bool, err error) {
	if id.Event == "" {
		return false, stream.Permanent(errNoEvent)
	}
	tag, err := tx.Exec(ctx, `INSERT INTO processed_events (consumer, tenant, event, aggregate, version)
		VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING`, consumer, id.Tenant, id.Event, id.Aggregate, id.Version)
	return tag.RowsAffected() == 1, err
}

// checkProcessed creates the processed_events table if it is missing.
func (db *DB) checkProcessed(ctx context.Context) error {
	return db.ensure(ctx, tableName{processedEvents}, `(
	consumer     text NOT NULL,
	tenant       text NOT NULL,
	event        text NOT NULL,
	aggregate    text NOT NULL,
	version      bigint NOT NULL,
	processed_at timestamptz NOT NULL DEFAULT now(),
	PRIMARY KEY (consumer, tenant, event)
)`)
}

// inbox is the [Once] option, typed for the stream's values.
type inbox[V any] struct {
	consumer string
	event    func(V) EventID // nil if there is no inbox
}

func newInbox[V any](o tableOptions) (i inbox[V], err error) {
	if o.event == nil {
		return i, nil
	}
	event, ok := o.event.(func(V) EventID)
	if !ok {
		return i, fmt.Errorf("the function passed to postgres.Once has type %T, but this stream requires %T", o.event, event)
	}
	return inbox[V]{o.consumer, event}, nil
}

// filterProcessed drops the records of already processed events. It returns the remaining records and their event IDs.
func filterProcessed[K, V any](ctx context.Context, conn *pgx.Conn, i inbox[V], records []stream.Record[K, V]) (
	[]stream.Record[K, V], []EventID, error) {
	if i.event == nil {
		return records, nil, nil
	}
	type identity struct{ Tenant, Event string }
	ids := make([]EventID, len(records))
	var tenants, events []string
	for n, r := range records {
		if !r.Deleted {
			ids[n] = i.event(r.Value)
			if ids[n].Event == "" {
				return nil, nil, stream.Permanent(errNoEvent)
			}
			tenants, events = append(tenants, ids[n].Tenant), append(events, ids[n].Event)
		}
	}
	seen := map[identity]bool{}
	rows, err := conn.Query(ctx, "SELECT tenant, event FROM "+processedEvents+` WHERE consumer = $1
		AND (tenant, event) IN (SELECT * FROM unnest($2::text[], $3::text[]))`, i.consumer, tenants, events)
	if err != nil {
		return nil, nil, err
	}
	known, err := pgx.CollectRows(rows, pgx.RowToStructByPos[identity])
	for _, id := range known {
		seen[id] = true
	}
	var left []stream.Record[K, V]
	var added []EventID
	for n, r := range records {
		id := identity{ids[n].Tenant, ids[n].Event}
		switch {
		case r.Deleted:
			left = append(left, r)
		case !seen[id]:
			seen[id] = true
			left, added = append(left, r), append(added, ids[n])
		}
	}
	return left, added, err
}

// markProcessed extends the statement to insert the events into processed_events.
func (s *statement) markProcessed(types *pgtype.Map, consumer string, events []EventID) error {
	if len(events) == 0 {
		return nil
	}
	tenants, ids, aggregates, versions := []string{}, []string{}, []string{}, []int64{}
	for _, e := range events {
		tenants, ids = append(tenants, e.Tenant), append(ids, e.Event)
		aggregates, versions = append(aggregates, e.Aggregate), append(versions, e.Version)
	}
	first := guardParams + 1 + len(s.params)
	s.with += fmt.Sprintf(", processed AS (INSERT INTO %s (consumer, tenant, event, aggregate, version) SELECT $%d, r.* FROM %s WHERE %s)",
		processedEvents, first, source(first+1, 4), guarded)
	for _, p := range []struct {
		oid   uint32
		value any
	}{
		{pgtype.TextOID, consumer}, {pgtype.TextArrayOID, tenants}, {pgtype.TextArrayOID, ids},
		{pgtype.TextArrayOID, aggregates}, {pgtype.Int8ArrayOID, versions},
	} {
		encoded, err := types.Encode(p.oid, pgtype.BinaryFormatCode, p.value, nil)
		if err != nil {
			return err
		}
		s.params, s.types = append(s.params, encoded), append(s.types, p.oid)
	}
	return nil
}

// isDuplicateEvent reports whether err means that another transaction concurrently processed an event. A retry will
// skip that event.
func isDuplicateEvent(err error) bool {
	var pgErr *pgconn.PgError
	return errors.As(err, &pgErr) && pgErr.Code == "23505" && pgErr.TableName == processedEvents
}
