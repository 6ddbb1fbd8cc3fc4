package cdc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Tables are copied while the log continues. The invariant is that after each batch, the topic has the table as of the position, for the
// keys up to the table's cursor. Each key therefore has one snapshot record at most, followed by each later change, and never returns to
// an older value.
//
//   - A table is copied in key order. A change from the log is written if its key is at or before the cursor.
//   - Rows come from an ordinary snapshot, which has no exact position in the log. Every transaction that it sees has committed before
//     snapshot.end, so no row is written until the position has reached that.
//   - The position can also be past transactions that the snapshot does not see. Their changes are collected in the table's overlay, and
//     take the place of the snapshot's rows. pendingCopy ensures that the log has passed none of them before the snapshot.
//
// The snapshot and the overlay together are thus the table as of the position. Neither is stored: after a crash, or when they reach a
// limit, the copy continues after the cursor from a new snapshot.

const (
	// maxSnapshotAge is how long a snapshot is used after its first row. It holds back vacuuming, and locks the table that it reads.
	maxSnapshotAge = 30 * time.Second
	// The overlays of a snapshot hold at most the rows and the bytes of overlayBatches batches.
	overlayBatches = 8
	// copyTimeout is how long a batch waits for rows, and so how long the log waits for a slow query.
	copyTimeout = 100 * time.Millisecond
)

// snapshot is a read-only transaction from which tables are copied one after the other.
type snapshot struct {
	*tableReader
	queue   []*tableCopy // the tables that are not finished, beginning with the current one
	byOID   map[uint32]*tableCopy
	piece   piece     // the rest of the last one
	expires time.Time // zero before the first row

	overlayRows, overlayBytes int
	collected                 lsn // the last transaction in the overlays, which must not be read again
}

// tableCopy is a table of a snapshot.
type tableCopy struct {
	*pendingCopy
	from    origin
	overlay map[string]overlayRow // by the key of the record
	missed  []missedEvent         // instead, if the table has no key; see tables_keyless.go
	updated string                // see cursorUpdated
}

// overlayRow is the result of the last change of a key.
type overlayRow struct {
	from origin
	row  [][]byte // nil if it was deleted, or if the log has written it anyway
}

// has reports whether a table is being copied from s, which may be nil.
func (s *snapshot) has(oid uint32) bool { return s != nil && s.byOID[oid] != nil }

// writes reports whether s has a table of a topic.
func (s *snapshot) writes(topic string) bool {
	return slices.ContainsFunc(s.queue, func(c *tableCopy) bool { return c.table.topic == topic })
}

// misses reports whether a table is being copied from s without the changes of a transaction.
func (s *snapshot) misses(oid uint32, txn *transaction) bool {
	return s.has(oid) && !s.seen.seesLogged(txn.xid)
}

func (f *tablesFeed) closeSnapshot() {
	if f.snapshot != nil {
		f.snapshot.close()
		f.snapshot, f.copyAt = nil, time.Now()
	}
}

// abandonSnapshot closes a snapshot that cannot follow the log. The cause is reported if the copy makes no progress.
func (f *tablesFeed) abandonSnapshot(cause error) {
	if f.snapshot != nil {
		c := f.snapshot.queue[0]
		c.postpone(fmt.Errorf("the copy of table %s needs one new snapshot after another, because each is abandoned before the copy ends: %v",
			c.table.SQLName, cause), 0)
		f.closeSnapshot()
	}
}

// renewSnapshot closes a snapshot that has expired, and takes one if there is none and a table is ready for it.
func (f *tablesFeed) renewSnapshot(ctx context.Context) error {
	if s := f.snapshot; s != nil && !s.expires.IsZero() && time.Now().After(s.expires) && !s.queue[0].table.isKeyless() {
		f.closeSnapshot()
	}
	if f.snapshot != nil || f.copyAt.IsZero() || time.Now().Before(f.copyAt) {
		return nil
	}
	defer func() { f.copyAt = f.nextAttempt() }()
	ready, err := f.readyCopies(ctx)
	if len(ready) == 0 {
		return err
	}
	reader, err := openTableReader(ctx, f.config)
	if err != nil {
		for _, p := range ready {
			p.postpone(copyError(p.table, err), f.interval)
		}
		return ctx.Err()
	}
	// A table must have the same definition before and after the snapshot. If it was published again in between, the log lacks changes.
	err = errors.Join(f.flushLog(ctx, reader.end), f.inspectNow(ctx))
	if ready = slices.DeleteFunc(ready, func(p *pendingCopy) bool { return !f.mayCopy(p) }); err != nil || len(ready) == 0 {
		reader.close()
		return err
	}
	s := &snapshot{tableReader: reader, byOID: map[uint32]*tableCopy{}}
	for _, p := range ready {
		c := &tableCopy{pendingCopy: p, overlay: map[string]overlayRow{}}
		s.queue, s.byOID[p.table.OID] = append(s.queue, c), c
		reader.add(p.table, f.pos.Cursors[p.table.OID])
	}
	f.snapshot = s
	return nil
}

// writeDuringCopy handles a change of a table that is being copied.
func (f *tablesFeed) writeDuringCopy(oid uint32, from *origin, e *event) error {
	if len(from.format.key) == 0 {
		if !f.collect(oid, from, e) {
			return nil
		}
		return f.write(from, e)
	}
	repeated := f.pos.Tables[oid].Copy == repeatCopy
	if s := f.snapshot; s.misses(oid, from.txn) {
		key, err := from.format.appendKey(nil, e.row())
		result, size := overlayRow{from: *from}, 0
		if result.from.txn = nil; e.op != deleteOperation && !repeated {
			result.row, size = cloneRow(e.after)
		}
		s.byOID[oid].overlay[string(key)] = result
		if f.growOverlay(len(key) + size); err != nil {
			f.abandonSnapshot(err)
		}
	}
	if !f.pos.followsLog(oid) {
		return nil
	}
	start := len(f.batch.records)
	err := f.write(from, e)
	for i := start; i < len(f.batch.records) && !repeated; i++ {
		f.undecided = append(f.undecided, undecidedKey{oid, i, from.format.keyText(e.row())})
	}
	return err
}

// growOverlay counts a row that is kept for the snapshot, and abandons the snapshot at the limit.
func (f *tablesFeed) growOverlay(size int) {
	s := f.snapshot
	s.overlayRows, s.overlayBytes, s.collected = s.overlayRows+1, s.overlayBytes+size, f.applying
	if s.overlayRows > overlayBatches*f.batchRecords || s.overlayBytes > overlayBatches*maxBatchBytes {
		f.abandonSnapshot(errors.New("too many rows change before the first ones are read from the snapshot, and the source cannot keep more " +
			"changes in memory; if this persists, reduce the writes to the tables that are being copied until the copy has ended"))
	}
}

// copyRows adds rows until the batch is full, the snapshot is finished, or copyTimeout has passed. The position has reached the snapshot.
func (f *tablesFeed) copyRows(ctx context.Context) error {
	s := f.snapshot
	s.start(f.batchRecords, f.copyStall)
	timer := time.NewTimer(copyTimeout)
	defer timer.Stop()
	for len(s.queue) > 0 {
		c := s.queue[0]
		if err := f.describeCopy(ctx, c); err != nil {
			return err
		}
		last, failure := f.copyTable(ctx, c, timer.C)
		ended := s.piece.isLast && len(s.piece.rows) == 0
		if ended && failure == nil {
			failure = s.piece.err
		}
		if err := f.moveCursor(ctx, c, last, ended && failure == nil); err != nil {
			return err
		}
		if failure != nil {
			c.postpone(copyError(c.table, failure), f.interval)
		}
		if !ended && failure == nil {
			return ctx.Err()
		} else if !ended {
			break // the reader would continue with the rows of this table
		}
		s.queue, s.piece = s.queue[1:], piece{}
		delete(s.byOID, c.table.OID)
	}
	f.closeSnapshot()
	return nil
}

// describeCopy sets c.from for the current batch.
func (f *tablesFeed) describeCopy(ctx context.Context, c *tableCopy) (err error) {
	if t := c.table; c.from.format == nil {
		if f.pos.Cursors[t.OID] == nil && c.obstacle == nil {
			f.log.Info("copying a table", "table", t.SQLName, "topic", t.topic)
		}
		if t.isKeyless() && f.pos.Cursors[t.OID] != nil {
			f.log.Warn("resuming the copy of a table without a key; rows that were inserted since it began can be repeated "+
				"in the topic; if you need each row exactly once, map the table to a new topic",
				"table", t.SQLName, "topic", t.topic)
		}
		c.from = origin{topic: t.topic, table: newTableName(t.Namespace, t.Name), time: f.snapshot.time}
		c.from.format, err = f.types.newFormat(ctx, t.Columns, findColumns(t.Columns, t.key.names()), f.pos.Tables[t.OID].KeyFields)
	}
	c.from.lsn = f.pos.LSN
	return err
}

// copyTable adds rows of the current table, except those in its overlay. It returns the last row that it has passed, if any.
func (f *tablesFeed) copyTable(ctx context.Context, c *tableCopy, timeout <-chan time.Time) (last [][]byte, failure error) {
	s := f.snapshot
	var key []byte
	for !f.batch.full() {
		if len(s.piece.rows) == 0 {
			if s.piece.isLast || !s.receive(ctx, &s.piece, timeout) {
				break
			}
			if s.expires.IsZero() && len(s.piece.rows) > 0 {
				s.expires = time.Now().Add(f.snapshotAge)
			}
			continue
		}
		row, changed := s.piece.rows[0], false
		if len(c.overlay) > 0 {
			key, _ = c.from.format.appendKey(key[:0], row) // an invalid key is not in the overlay
			_, changed = c.overlay[string(key)]
		}
		if !changed {
			if err := f.write(&c.from, &event{op: snapshotOperation, after: row}); err != nil {
				return last, err
			}
		}
		last, s.piece.rows = row, s.piece.rows[1:]
	}
	return last, nil
}

// moveCursor moves a table's cursor to the row last, or ends its copy. It adds the overlay's rows that the cursor passes.
func (f *tablesFeed) moveCursor(ctx context.Context, c *tableCopy, last [][]byte, finished bool) error {
	if last == nil && !finished {
		return nil
	}
	oid := c.table.OID
	cursor, err := f.passKeys(ctx, c, last, finished)
	if err != nil {
		return err
	}
	if c.since, c.obstacle = time.Now(), nil; !finished {
		f.pos.setCursor(oid, cursor)
		return nil
	}
	f.log.Info("copied a table", "table", c.table.SQLName)
	f.pos.setCopy(oid, copied)
	delete(f.waiting, oid)
	return nil
}

// passKeys writes what the log has contributed up to the row last, or to the end, and returns the cursor of that row.
func (f *tablesFeed) passKeys(ctx context.Context, c *tableCopy, last [][]byte, finished bool) (cursor []string, _ error) {
	if c.table.isKeyless() {
		return f.passRows(c, last)
	}
	if !finished {
		cursor = c.from.format.keyText(last)
	}
	return cursor, f.writeOverlay(ctx, c, f.pos.Cursors[c.table.OID], cursor)
}

// writeOverlay adds the overlay's rows whose keys are after from, and at or before to. A nil key is no bound. Rows at or before from
// have been written as changes.
func (f *tablesFeed) writeOverlay(ctx context.Context, c *tableCopy, from, to []string) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(c.overlay)), func(name string) bool { return c.overlay[name].row == nil })
	keys := make([][]string, len(names))
	for i, name := range names {
		keys[i] = c.overlay[name].from.format.keyText(c.overlay[name].row)
	}
	afterFrom, errFrom := f.sortAfter(ctx, c.table, from, keys)
	afterTo, errTo := f.sortAfter(ctx, c.table, to, keys)
	if err := errors.Join(errFrom, errTo); err != nil {
		return err
	}
	for i, name := range names {
		if afterTo[i] {
			continue
		}
		r := c.overlay[name]
		if r.from.lsn = c.from.lsn; from == nil || afterFrom[i] {
			if err := f.write(&r.from, &event{op: snapshotOperation, after: r.row}); err != nil {
				return fmt.Errorf("%v", err) // the next snapshot has the row, and reports the error as that of the table
			}
		}
		delete(c.overlay, name)
	}
	return nil
}

// sortAfter reports for each key whether it sorts after a cursor, unless that is nil. Only the server knows the order of keys.
func (f *tablesFeed) sortAfter(ctx context.Context, t *table, cursor []string, keys [][]string) ([]bool, error) {
	after := make([]bool, len(keys))
	if cursor == nil || len(keys) == 0 {
		return after, nil
	}
	var args []any
	for _, value := range cursor {
		args = append(args, value)
	}
	for i := range cursor {
		values := make([]string, len(keys))
		for n, key := range keys {
			values[n] = key[i]
		}
		args = append(args, values)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var n int
	rows, _ := f.conn.Query(ctx, t.key.compareQuery(), args...)
	if _, err := pgx.ForEachRow(rows, []any{&n}, func() error {
		after[n-1] = true
		return nil
	}); err != nil {
		return nil, fmt.Errorf("compare keys of table %s: %w", t.SQLName, withoutKeys(err))
	}
	return after, nil
}

// undecidedKey is the key of a change to a partly copied table.
type undecidedKey struct {
	oid    uint32
	record int // index in the batch
	key    []string
}

// omitUncopied removes the changes of keys that a first copy has not reached.
func (f *tablesFeed) omitUncopied(ctx context.Context) error {
	records, keys := map[uint32][]int{}, map[uint32][][]string{}
	for _, u := range f.undecided {
		if u.record < len(f.batch.records) && f.pos.Tables[u.oid].Copy == firstCopy {
			records[u.oid], keys[u.oid] = append(records[u.oid], u.record), append(keys[u.oid], u.key)
		}
	}
	if f.undecided = nil; len(records) == 0 {
		return nil
	}
	for oid, indexes := range records {
		after, err := f.sortAfter(ctx, f.tables[oid], f.pos.Cursors[oid], keys[oid])
		if err != nil {
			return err
		}
		for i, index := range indexes {
			if after[i] {
				f.batch.records[index] = nil
			}
		}
	}
	f.batch.records = slices.DeleteFunc(f.batch.records, func(r *kgo.Record) bool { return r == nil })
	return nil
}
