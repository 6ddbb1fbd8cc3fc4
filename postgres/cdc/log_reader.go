package cdc

import (
	"context"
	"fmt"
	"time"
)

// logReader is the state of a session while it reads the log.
type logReader struct {
	stream    *walStream
	baseTypes map[uint32]string // from the Type messages since the last Relation message
	change    change

	inTransaction bool
	txn           transaction
	seen          int64 // number of its changes so far

	// Where the current transaction begins in the batch, and the position's Changes at that point.
	start        mark
	startChanges int64
}

func (s *session) startReader(ctx context.Context) error {
	if err := s.awaitSlot(ctx); err != nil {
		return err
	}
	conn, err := s.connectReplication(ctx)
	if err != nil {
		return err
	}
	command := fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names %s)",
		quoteIdentifier(s.slot), s.pos.LSN, quoteLiteral(quoteIdentifier(s.publication)))
	stream, err := startStream(ctx, conn, command, s.server.senderTimeout)
	if hasCode(err, objectInUse) {
		return fmt.Errorf("%w; each Config.ID needs its own slot, so stop the other client", err)
	} else if err != nil {
		return fmt.Errorf("start replication: %w", err)
	}
	if err := s.checkGap(ctx); err != nil {
		stream.close()
		return err
	}
	stream.confirm(s.committed) // not earlier: it could move the slot back and hide a gap
	s.reader = &logReader{stream: stream, baseTypes: map[uint32]string{}}
	s.log.Info("reading the log", "lsn", s.pos.LSN)
	return nil
}

// readLog adds changes to the batch. Even after a stopError, the batch and the position match.
func (s *session) readLog(ctx context.Context) error {
	if s.reader == nil {
		if err := withTimeout(ctx, s.startReader); err != nil {
			return err
		}
	}
	r := s.reader
	r.start, r.startChanges = mark{}, s.pos.Changes
	err := s.readBatch(ctx, r)
	switch {
	case hasCode(err, undefinedFile):
		err = stop("the slot is lost: %w; %s", err, s.startOver())
	case hasCode(err, undefinedObject):
		err = stop("PostgreSQL cannot decode the log after %s, because the publication did not exist then: %w; %s",
			s.pos.LSN, err, s.startOver())
	case hasCode(err, characterNotInRepertoire, untranslatableCharacter):
		err = stop("a change after %s has text that cannot be converted to UTF-8, which the encoding SQL_ASCII permits: %w; correct the "+
			"value in its table, and then %s", s.pos.LSN, err, s.startOver())
	}
	if isStop(err) && r.inTransaction {
		s.batch.truncate(r.start)
		s.pos.Changes = r.startChanges
	}
	return err
}

func (s *session) readBatch(ctx context.Context, r *logReader) error {
	// An empty batch ends after the interval, which commits the position that keepalives have reported and so releases the log.
	timer := time.NewTimer(s.interval)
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
		if !r.inTransaction && (urgent || s.snap != nil && s.pos.LSN >= s.snap.lsn) {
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
			s.pos.LSN = max(s.pos.LSN, sent)
		}
		urgent = replyRequested && s.pos.LSN > s.committed // a server that shuts down waits for the confirmation
	case 'w': // XLogData
		d.bytes(3 * 8) // positions and time
		kind = d.byte()
		err = s.handleOutput(ctx, r, kind, d)
	}
	if d.malformed {
		return false, fmt.Errorf("the server sent a malformed replication message of type %q after %s", kind, s.pos.LSN)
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
		s.pos.LSN, s.pos.Commit, s.pos.Changes, r.inTransaction = d.commit(), 0, 0, false
	case 'Y':
		if oid, schema, name := d.uint32(), d.string(), d.string(); schema == "" { // pg_catalog
			r.baseTypes[oid] = name
		}
	case 'R':
		defer clear(r.baseTypes)
		if described := d.relation(r.baseTypes); !d.malformed {
			s.feed.describe(described)
		}
	case insertMessage, updateMessage, deleteMessage, truncateMessage:
		if r.seen++; r.seen <= s.pos.Changes {
			return nil // the server repeats a split transaction from its start
		}
		if d.change(kind, &r.change); !d.malformed {
			s.pos.Commit, s.pos.Changes = r.txn.commit, r.seen
			return s.feed.apply(ctx, &r.txn, &r.change)
		}
	case 'O': // origin
	default:
		d.malformed = true
	}
	return nil
}

func (s *session) begin(r *logReader, txn transaction) error {
	if s.pos.Commit != 0 && s.pos.Commit != txn.commit {
		return stop("gap in the log: Kafka has a part of the transaction at %s, but the server continues with the one at %s; %s",
			s.pos.Commit, txn.commit, s.startOver())
	}
	if s.snap != nil && txn.commit >= s.snap.lsn {
		s.pos.LSN = s.snap.lsn // the transaction is read again after the copy, on a new connection
		return nil
	}
	r.inTransaction, r.txn, r.seen = true, txn, 0
	r.start, r.startChanges = s.batch.mark(), s.pos.Changes
	return nil
}
