package cdc

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/stream"
)

// defaultInterval is the time between checks of the catalog, and between commits of an idle source's position.
const defaultInterval = 5 * time.Second

// source implements stream.Source and stream.LagReporter.
type source struct {
	// These fields are constant.
	dsn, slot, publication string
	options                Options // zero for the outbox
	newFeed                func(*session) feed
	client                 string // the position's Client if there is no position yet
	interval               time.Duration
	batchRecords           int
	snapshotAge            time.Duration
	copyStall              time.Duration // see tableReader.send
	tablesBytes            int
	keyBytes               int              // see stalekeys.Finder.Limit
	host                   *tablehooks.Host // nil unless a SQL job runs the source

	session *session // from Open to Close; belongs to Ingest's goroutine
}

func newSource(dsn, slot, publication string, newFeed func(*session) feed) *source {
	return &source{dsn: dsn, slot: slot, publication: publication, newFeed: newFeed, client: rand.Text()[:12],
		interval: defaultInterval, batchRecords: maxBatchRecords, snapshotAge: maxSnapshotAge, copyStall: maxSnapshotAge,
		tablesBytes: maxTablesBytes, keyBytes: stalekeys.DefaultLimit}
}

var slotName = regexp.MustCompile(`^[a-z0-9_]{1,63}$`)

// Open implements stream.Source.
func (s *source) Open(ctx context.Context, position []byte) error {
	if !slotName.MatchString(s.slot) {
		return s.report(stop("the slot name must consist of 1 to 63 lower-case letters, digits and underscores"))
	}
	if err := s.options.check(); err != nil {
		return s.report(err)
	}
	s.session = &session{source: s, log: stream.IngestLogger(ctx).With("slot", s.slot), batch: batch{limit: s.batchRecords}}
	s.session.feed = s.newFeed(s.session)
	return s.report(s.session.open(ctx, position))
}

// Next implements stream.Source.
func (s *source) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	records, position, err := s.session.next(ctx)
	return records, position, s.report(err)
}

// Ack implements stream.Source.
func (s *source) Ack(ctx context.Context) error { return s.report(s.session.ack(ctx)) }

// Close implements stream.Source.
func (s *source) Close() error {
	if s.session != nil {
		s.session.close()
		s.session = nil
	}
	return nil
}

// Lag implements stream.LagReporter. It connects for each call, because Ingest never closes a standby's source.
func (s *source) Lag(ctx context.Context) (stream.SourceLag, error) {
	lag := stream.SourceLag{Messages: -1, Bytes: -1, RetainedBytes: -1, Oldest: -1}
	config, err := connectionConfig(s.dsn, "lag")
	if err != nil {
		return lag, err
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return lag, err
	}
	defer disconnect(conn.PgConn())
	err = conn.QueryRow(ctx, `SELECT coalesce(max(pg_current_wal_lsn() - confirmed_flush_lsn), -1)::bigint,
		coalesce(max(pg_current_wal_lsn() - restart_lsn), -1)::bigint FROM pg_replication_slots WHERE slot_name = $1`, s.slot).
		Scan(&lag.Bytes, &lag.RetainedBytes)
	return lag, err
}

// report prepares an error for Ingest, which retries all errors that are not marked as permanent.
func (s *source) report(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("cdc: slot %s: %w%s", s.slot, err, serverAdvice(err))
	if isStop(err) || hasCode(err, insufficientPrivilege) {
		return stream.Permanent(err)
	}
	return err
}

// stopError is an error that needs an operator.
type stopError struct{ error }

func (e stopError) Unwrap() error { return e.error }

func stop(format string, args ...any) error { return stopError{fmt.Errorf(format, args...)} }

func isStop(err error) bool { return errors.As(err, new(stopError)) }
