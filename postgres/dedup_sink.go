package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/stream"
)

// deduplicator applies the [Once] option of a table sink. Without that option, its methods do nothing.
type deduplicator[K, V any] struct {
	db    *DB
	inbox inbox[V]
}

func newDeduplicator[K, V any](db *DB, o tableOptions) (deduplicator[K, V], error) {
	i, err := newInbox[V](o)
	return deduplicator[K, V]{db, i}, err
}

// check creates and validates the table of processed events.
func (d deduplicator[K, V]) check(ctx context.Context) error {
	if d.inbox.event == nil {
		return nil
	}
	return d.db.checkProcessed(ctx)
}

// filter drops the records of already processed events. It returns the remaining records and their event IDs.
func (d deduplicator[K, V]) filter(ctx context.Context, conn *pgx.Conn, records []stream.Record[K, V]) (
	[]stream.Record[K, V], []EventID, error) {
	return filterProcessed(ctx, conn, d.inbox, records)
}

// mark extends the statement to record the events as processed.
func (d deduplicator[K, V]) mark(s *statement, types *pgtype.Map, events []EventID) error {
	return s.markProcessed(types, d.inbox.consumer, events)
}

// isDuplicate reports whether err means that another transaction concurrently processed an event.
func (d deduplicator[K, V]) isDuplicate(err error) bool {
	return d.inbox.event != nil && isDuplicateEvent(err)
}

// processedTable is a DB's table of processed events.
type processedTable struct{}

// check creates and validates the table if [DB.Once] is known to be in use.
func (*processedTable) check(context.Context, *DB) error { return nil }
