package cdc

import (
	"context"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A feed turns snapshots and changes into the records of its session's batch, and maintains its part of the position.
type feed interface {
	// open runs once the server is known to be the right one, and before the slot is checked or created.
	open(ctx context.Context) error
	// inspect checks the catalog. It runs while the batch is empty.
	inspect(ctx context.Context) error
	// fill collects the next batch, from a snapshot or with readLog. It may leave the batch empty.
	fill(ctx context.Context) error

	// readLog calls describe and apply.
	describe(txn *transaction, r *relation)
	apply(ctx context.Context, txn *transaction, c *change) error

	// finish completes the batch before it is returned, and ack runs when it is in Kafka.
	finish(ctx context.Context) error
	ack(ctx context.Context) error

	close()
}

// session is the state of a source from Open to Close. It belongs to Ingest's goroutine, and must be closed after an error.
type session struct {
	*source
	log    *slog.Logger
	feed   feed
	config *pgx.ConnConfig
	conn   *pgx.Conn // for the catalog; never in a transaction
	server serverInfo

	pos       position // includes the records in batch
	committed lsn      // the LSN of the position in Kafka; 0 if there is none
	retained  lsn      // from where on that position needs the log
	batch     batch
	fatal     error // see next

	reader      *logReader // nil until readLog needs it
	inspectedAt time.Time  // the start of the last inspection
	inspectAt   time.Time  // when the next one is due
}

func (s *session) open(ctx context.Context, stored []byte) (err error) {
	s.pos = position{Slot: s.slot, Client: s.client}
	if len(stored) > 0 {
		if s.pos, err = decodePosition(stored, &s.options); err != nil {
			return err
		}
		if s.pos.Slot != s.slot {
			return stop("the position in Kafka belongs to slot %s"+remedy.List(
				"use that slot",
				"start over with a new Config.ID",
			), s.pos.Slot)
		}
		s.committed, s.retained = s.pos.LSN, s.pos.retained()
	}
	if s.config, err = connectionConfig(s.dsn, s.pos.Client); err != nil {
		return err
	}
	if s.conn, err = pgx.ConnectConfig(ctx, s.config); err != nil {
		return err
	}
	steps := []func(context.Context) error{s.checkServer, s.discardLostPosition, s.checkHistory, s.evictZombies, s.feed.open, s.inspectNow}
	for _, step := range steps {
		if err := withTimeout(ctx, step); err != nil {
			return err
		}
	}
	return s.openSlot(ctx)
}

func withTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return f(ctx)
}

func (s *session) next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	if s.fatal != nil {
		return nil, nil, s.fatal
	}
	s.batch.reset()
	if s.committed != 0 { // the first batch is empty: a successor needs the position's Client to evict this instance from the slot
		if err := s.feed.fill(ctx); err != nil {
			return nil, nil, err
		}
	}
	if s.fatal != nil {
		// The error waits for one more commit. That delivers the transactions before it, and proves that this instance is still the
		// active one: to a zombie, the progress of its successor looks like a gap. Ingest commits only a position that has changed.
		s.pos.Stops++
	}
	if err := withTimeout(ctx, s.feed.finish); err != nil {
		return nil, nil, err
	}
	encoded, err := s.pos.encode()
	return s.batch.records, encoded, err
}

// inspectionShare is the inverse of the share of time that periodic inspections may take. With many tables, it prolongs the interval.
const inspectionShare = 10

func (s *session) inspectNow(ctx context.Context) error {
	s.inspectedAt = time.Now()
	err := withTimeout(ctx, s.feed.inspect)
	s.inspectAt = time.Now().Add(max(s.interval, inspectionShare*time.Since(s.inspectedAt)))
	return err
}

func (s *session) inspectIfDue(ctx context.Context) error {
	if time.Now().Before(s.inspectAt) {
		return nil
	}
	return s.inspectNow(ctx)
}

// flushLog makes the server send its log up to l soon. It sends only what is on disk, and an idle server writes an incomplete page
// only after a commit. Assigning a transaction ID causes one.
func (s *session) flushLog(ctx context.Context, l lsn) error {
	_, err := s.conn.Exec(ctx, "SELECT pg_current_xact_id() WHERE pg_current_wal_flush_lsn() < $1::text::pg_lsn", l.String())
	return err
}

func (s *session) ack(ctx context.Context) error {
	s.committed, s.retained = s.pos.LSN, s.pos.retained()
	if s.reader != nil {
		s.reader.stream.confirm(s.retained)
	}
	return withTimeout(ctx, s.feed.ack)
}

func (s *session) closeReader() {
	if s.reader != nil {
		s.reader.stream.close()
		s.reader = nil
	}
}

func (s *session) close() {
	s.closeReader()
	s.feed.close()
	if s.conn != nil {
		disconnect(s.conn.PgConn())
	}
}
