package cdc

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A table without a key cannot be copied in key order, and a repeated row would not replace the earlier one. Its copy therefore has the
// rows of exactly one snapshot, the first, and the log supplies every transaction that this snapshot does not see.
//
//   - Until the first rows are written, those transactions are collected in tableCopy.missed. From then on, the table follows the log.
//   - Rows are read in their physical order, and the cursor is the address of the last one. The snapshot does not expire.
//   - After an interruption, a new snapshot reads the rows after the cursor whose xmin the first one saw. That test can repeat an
//     inserted row: it cannot recognize the subtransactions of a transaction that was running, and is omitted once transaction IDs
//     have wrapped around, because a frozen row then looks like a new one.
//   - An UPDATE gives a row a new xmin, and so would hide it from that test. Unless the format has a record for the update, the
//     copy cannot be resumed after one.
//   - The table is not copied again while it stays in its topic.

// The elements of the cursor.
const (
	cursorFiles    = iota // see table.files
	cursorUpdated         // not empty if the table was updated after the first snapshot
	cursorSnapshot        // the first one, as text
	cursorTable           // the last row's tableoid
	cursorRow             // and its ctid
	cursorLength
)

func (t *table) isKeyless() bool { return len(t.key.Columns) == 0 }

func (s *tableState) isKeyless() bool { return len(s.Key) == 0 }

// files identifies the storage of a table. Addresses and xmins of rows change with it. If there is an earlier result, files ignores the
// partitions that were created since, because the first snapshot has none of their rows.
func (t *table) files(earlier string) string {
	count := len(t.Files)
	_, _ = fmt.Sscanf(earlier, "%d/", &count)
	return fmt.Sprintf("%d/%x", count, crc32.ChecksumIEEE(fmt.Append(nil, t.File, t.Files[:min(max(count, 0), len(t.Files))])))
}

// addressColumns end each row of the copy.
const addressColumns = ", tableoid, ctid"

// scanQuery is copyQuery for a table without a key. Its parameters are the elements of the cursor from cursorSnapshot on.
func (t *table) scanQuery(filter string, resume bool) string {
	query := t.selectColumns(addressColumns) + " WHERE (" + filter + ")"
	if resume {
		query += ` AND (pg_snapshot_xmax(pg_current_snapshot()) >= '4294967296' OR pg_visible_in_snapshot(xmin::text::xid8, $1::pg_snapshot))
			AND (tableoid, ctid) > ($2::oid, $3::tid)`
	}
	if t.Partitioned {
		return query + " ORDER BY tableoid, ctid"
	}
	return query // a sequential scan with the settings of openTableReader has this order, without sorting the table
}

const (
	copyInterrupted = "the copy of table %s, which has no key, was interrupted, and "
	mayRepeatRows   = "would repeat rows that were inserted since"
)

// checkScan returns an error if an interrupted copy cannot continue.
func (f *tablesFeed) checkScan(t *table) error {
	switch cursor := f.pos.Cursors[t.OID]; {
	case !t.isKeyless() || cursor == nil:
	case len(cursor) != cursorLength || cursor[cursorFiles] != t.files(cursor[cursorFiles]):
		return stop("table %s, which has no key, was rewritten or has lost partitions since its copy began; map the table to a new topic",
			t.SQLName)
	case cursor[cursorUpdated] != "" && !f.snapshot.has(t.OID):
		return stop("table %s, which has no key, was updated during a copy that was interrupted, so the rest of the copy would lack the "+
			"updated rows; map the table to a new topic", t.SQLName)
	case f.resumesWithNewRows(t):
		f.noteDrift(t.topic, copyInterrupted+mayRepeatRows, t.SQLName)
	}
	return nil
}

// newRowsQuery finds a row after the cursor whose xmin the first snapshot did not see. A frozen row can have such an xmin by chance.
const newRowsQuery = `SELECT true FROM %s WHERE (tableoid, ctid) > (%s::oid, %s::tid)
	AND (age(xmin) BETWEEN 0 AND age(pg_snapshot_xmax(%[4]s)::xid) OR xmin = ANY (ARRAY(SELECT pg_snapshot_xip(%[4]s)::xid))) LIMIT 1`

// resumesWithNewRows reports whether a copy is about to resume without its test of xmin, and without the user's consent. That of
// a topic with a proven drift does not resume.
func (f *tablesFeed) resumesWithNewRows(t *table) bool {
	isInterrupted := t.isKeyless() && f.pos.Cursors[t.OID] != nil && !f.snapshot.has(t.OID)
	return isInterrupted && f.published.seen.xmax > math.MaxUint32 && !f.options.hasAcceptance(t.topic) && !f.pos.Drifts[t.topic].isProven()
}

// noteRepeats proves the drift of such a copy if the rest of the table has new rows. Like noteReturn, it assumes that there are some if
// the table cannot be read now.
func (f *tablesFeed) noteRepeats(ctx context.Context, t *table) {
	if !f.resumesWithNewRows(t) {
		return
	}
	cursor := f.pos.Cursors[t.OID]
	row, err := f.probe(ctx, fmt.Sprintf(newRowsQuery,
		t.ownRows(), quoteLiteral(cursor[cursorTable]), quoteLiteral(cursor[cursorRow]), quoteLiteral(cursor[cursorSnapshot])))
	if err != nil || row != "" {
		f.noteDrift(t.topic, copyInterrupted+rowsInserted, t.SQLName)
	}
}

// noteUpdate records an UPDATE of a table that is being copied, which only the first snapshot can ignore.
func (f *tablesFeed) noteUpdate(oid uint32) {
	const mark = "updated"
	if f.snapshot.has(oid) {
		f.snapshot.byOID[oid].updated = mark
	}
	cursor := slices.Clone(f.pos.Cursors[oid])
	if cursor == nil {
		return
	}
	cursor[cursorUpdated] = mark
	if f.pos.setCursor(oid, cursor); f.snapshot.has(oid) && f.snapshot.seen.text != cursor[cursorSnapshot] {
		f.closeSnapshot()
	}
}

// missedEvent is a change that the snapshot does not see.
type missedEvent struct {
	from origin
	event
}

// collect handles a change of a table without a key that is being copied, and reports whether to add it to the batch.
func (f *tablesFeed) collect(oid uint32, from *origin, e *event) bool {
	if f.pos.followsLog(oid) {
		return true
	}
	if s := f.snapshot; s.misses(oid, from.txn) {
		m, size, more := missedEvent{*from, event{op: e.op}}, 0, 0
		m.from.txn = new(*from.txn)
		m.before, size = cloneRow(e.before)
		m.after, more = cloneRow(e.after)
		s.byOID[oid].missed = append(s.byOID[oid].missed, m)
		f.growOverlay(size + more)
	}
	return false
}

// passRows writes the collected changes, and returns the cursor for the row last, unless that is nil.
func (f *tablesFeed) passRows(c *tableCopy, last [][]byte) (cursor []string, err error) {
	for _, m := range c.missed {
		if err := f.write(&m.from, &m.event); err != nil {
			return nil, fmt.Errorf("%v", err) // the next snapshot has the row, and reports the error as that of the table
		}
	}
	if c.missed = nil; last == nil {
		return nil, nil
	}
	files, first := c.table.files(""), f.snapshot.seen.text
	if previous := f.pos.Cursors[c.table.OID]; previous != nil {
		files, first = previous[cursorFiles], previous[cursorSnapshot]
	}
	return []string{files, c.updated, first, string(last[len(last)-2]), string(last[len(last)-1])}, nil
}

// addressOrder verifies that the rows of a scan arrive in the order of their addresses, which SQL does not promise.
type addressOrder struct{ last [3]uint64 }

func (o *addressOrder) check(row [][]byte) error {
	block, item, _ := strings.Cut(strings.Trim(string(row[len(row)-1]), "()"), ",")
	var address [3]uint64
	for i, text := range []string{string(row[len(row)-2]), block, item} {
		address[i], _ = strconv.ParseUint(text, 10, 32)
	}
	if slices.Compare(address[:], o.last[:]) <= 0 {
		return fmt.Errorf("the copy of a table without a key reads rows in their physical order, but the server returned the row with ctid "+
			"%s out of that order; if this persists, give the table a primary key and a new topic, and report a bug in Weir",
			row[len(row)-1])
	}
	o.last = address
	return nil
}
