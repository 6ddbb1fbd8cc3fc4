package cdc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
)

// logReader is the state of a session while it reads the log.
type logReader struct {
	stream    *walStream
	baseTypes map[uint32]string // from the Type messages since the last Relation message
	change    change
	at        point // may be before the position, if a topic is behind

	inTransaction bool
	txn           transaction
	seen          int64 // number of its changes so far

	// Where the current transaction begins in the batch, and at.Changes at that point.
	start        mark
	startChanges int64
}

func (s *session) startReader(ctx context.Context) error {
	from := s.pos.resumeAt()
	if err := s.awaitSlot(ctx); err != nil {
		return err
	}
	conn, err := s.connectReplication(ctx)
	if err != nil {
		return err
	}
	command := fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names %s)",
		quoteIdentifier(s.slot), from.LSN, quoteLiteral(quoteIdentifier(s.publication)))
	stream, err := startStream(ctx, conn, command, s.server.senderTimeout)
	if hasCode(err, objectInUse) {
		return fmt.Errorf("%w; %s, so stop the other client", err, remedy.OwnSlot.In(s.language()))
	} else if err != nil {
		return fmt.Errorf("start replication: %w", err)
	}
	if err := s.checkGap(ctx); err != nil {
		stream.close()
		return err
	}
	stream.confirm(s.retained) // not earlier: it could move the slot back and hide a gap
	s.reader = &logReader{stream: stream, baseTypes: map[uint32]string{}, at: from}
	s.log.Info("reading the log", "lsn", from.LSN)
	return nil
}

// rereadError is an error of feed.apply after which the session can continue. readLog removes the transaction's changes from the batch,
// and reads them again in its next call.
type rereadError struct{ error }

// readLog adds changes to the batch, and waits for the first one as long as the timeout. If until is not 0, it ends before the first
// transaction that commits there or later. An error that needs an operator becomes s.fatal. The batch and the position match then,
// and after a rereadError.
func (s *session) readLog(ctx context.Context, until lsn, timeout time.Duration) error {
	err := s.explainDecoding(s.continueReading(ctx, until, timeout))
	if r := s.reader; r != nil {
		failed := isStop(err) || errors.As(err, new(rereadError))
		if failed && r.inTransaction {
			s.batch.truncate(r.start)
			r.at.Changes = r.startChanges
		}
		if s.pos.advance(r.at); failed {
			s.closeReader()
		}
	}
	if isStop(err) {
		s.fatal, err = err, nil
	}
	return err
}

func (s *session) continueReading(ctx context.Context, until lsn, timeout time.Duration) error {
	if s.reader != nil && s.reader.at.compare(s.pos.resumeAt()) != 0 { // a topic was resumed, or suspended while it was catching up
		s.closeReader()
	}
	if s.reader == nil {
		if err := withTimeout(ctx, s.startReader); err != nil {
			return err
		}
	}
	r := s.reader
	r.start, r.startChanges = mark{}, r.at.Changes
	return s.readBatch(ctx, r, until, timeout)
}

// explainDecoding adds the remedy to an error that keeps the server from decoding its log.
func (s *session) explainDecoding(err error) error {
	switch at := s.pos.resumeAt().LSN; {
	case hasCode(err, undefinedFile):
		return stop("the slot is lost: %w; %s", err, s.startOver())
	case hasCode(err, undefinedObject), isSkippedPublication(err):
		return stop("PostgreSQL cannot decode the log after %s, because the publication did not exist then: %w; %s", at, err, s.startOver())
	case hasCode(err, characterNotInRepertoire, untranslatableCharacter):
		return stop("a change after %s has text that cannot be converted to UTF-8, which the encoding SQL_ASCII permits: %w; correct the "+
			"value in its table, and then %s", at, err, s.startOver())
	}
	return err
}

func (s *session) readBatch(ctx context.Context, r *logReader, until lsn, emptyTimeout time.Duration) error {
	// Even an empty batch ends, which commits the position that keepalives have reported and so releases the log.
	timer := time.NewTimer(max(emptyTimeout, time.Millisecond))
	defer timer.Stop()
	for {
		timeout := timer.C
		if len(s.batch.records) > 0 {
			if r.inTransaction && s.batch.fullSince(r.start) || !r.inTransaction && (s.batch.full() || !r.stream.ready()) {
				return nil
			}
			timeout = nil
		}
		if ok, err := r.stream.wait(ctx, timeout); !ok {
			return err
		}
		kind, body, err := r.stream.nextFrame()
		if err != nil {
			return err
		}
		if kind != 'd' { // CopyData; the rest are notices
			continue
		}
		urgent, err := s.handle(ctx, r, &decoder{rest: body})
		if err != nil {
			return err
		}
		if urgent && !r.inTransaction || until != 0 && r.at.reached(until) {
			return nil
		}
	}
}

// handle processes a replication message. It reports whether the batch should end as soon as possible.
func (s *session) handle(ctx context.Context, r *logReader, d *decoder) (urgent bool, err error) {
	kind := d.byte()
	switch kind {
	case 'k': // keepalive
		sent, _, replyRequested := lsn(d.uint64()), d.uint64(), d.byte() != 0
		if !r.inTransaction && !d.malformed {
			r.at.LSN = max(r.at.LSN, sent)
		}
		urgent = replyRequested && r.at.LSN > s.committed // a server that shuts down waits for the confirmation
	case 'w': // XLogData
		r.change.lsn = lsn(d.uint64())
		d.bytes(2 * 8) // the end of the log, and the time
		kind = d.byte()
		err = s.handleOutput(ctx, r, kind, d)
	}
	if d.malformed {
		return false, fmt.Errorf("the server sent a malformed replication message of type %q after %s; if this recurs, "+
			"connect without any proxy, and if that does not help, report a bug in Weir", kind, r.at.LSN)
	}
	return urgent, err
}

// handleOutput processes a pgoutput message, unless it is malformed.
func (s *session) handleOutput(ctx context.Context, r *logReader, kind byte, d *decoder) error {
	switch kind {
	case 'B':
		if txn := d.begin(); !d.malformed {
			return s.begin(r, txn)
		}
	case 'C':
		r.at, r.inTransaction = point{LSN: d.commit()}, false
	case 'Y':
		if oid, schema, name := d.uint32(), d.string(), d.string(); schema == "" { // pg_catalog
			r.baseTypes[oid] = name
		}
	case 'R':
		defer clear(r.baseTypes)
		if described := d.relation(r.baseTypes); !d.malformed {
			s.feed.describe(&r.txn, described)
		}
	case insertMessage, updateMessage, deleteMessage, truncateMessage:
		if r.seen++; r.seen <= r.at.Changes {
			return nil // the server repeats a split transaction from its start
		}
		if d.change(kind, &r.change); !d.malformed {
			r.at.Commit, r.at.Changes = r.txn.commit, r.seen
			r.change.end = r.at
			return s.feed.apply(ctx, &r.txn, &r.change)
		}
	case 'O':
		r.txn.originLSN, r.txn.origin = lsn(d.uint64()), d.string()
	default:
		d.malformed = true
	}
	return nil
}

func (s *session) begin(r *logReader, txn transaction) error {
	if r.at.Commit != 0 && r.at.Commit != txn.commit {
		return stop("gap in the log: Kafka has a part of the transaction at %s, but the server continues with the one at %s; %s",
			r.at.Commit, txn.commit, s.startOver())
	}
	r.inTransaction, r.txn, r.seen, r.at.LSN = true, txn, 0, max(r.at.LSN, txn.commit)
	r.start, r.startChanges = s.batch.mark(), r.at.Changes
	return nil
}
