package cdc

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/postgres/internal/outboxtable"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

// outboxFeed is the feed of [Outbox].
//
// Apart from the position's last batch, the table holds exactly the events that are not in Kafka. A snapshot of it can therefore
// replace the log up to that snapshot, however often the copy is interrupted. The feed takes a snapshot, reads the log exactly up to its
// position, copies rows while the log waits, and continues with the log.
type outboxFeed struct {
	*session
	table  *table
	logged map[uint32]*eventDecoder // by OID; only of relations with the outbox's columns
	snap   *slotSnapshot            // nil unless rows are being copied, or the log is being read up to the snapshot
	copier *eventDecoder

	events []batchedEvent // parallel to the batch's records
}

type batchedEvent struct {
	seq       int64
	createdAt time.Time
	xid       uint32 // 0 for a row of the snapshot
}

var eventColumns = strings.Split("seq, "+outboxtable.Columns, ", ")

func (f *outboxFeed) open(ctx context.Context) error {
	if f.committed != 0 && f.pos.Outbox == nil {
		return stop("the position in Kafka belongs to cdc.Tables; give each source its own Config.ID and slot")
	}
	if f.pos.Outbox == nil {
		f.pos.Outbox = &outboxState{}
	}
	f.pos.Format, f.logged = outboxFormat, map[uint32]*eventDecoder{}
	var hasTables, hasPublication bool
	// A deletion that a crash undoes would leave published events in the table, so commits must be durable.
	if err := f.conn.QueryRow(ctx, `SELECT to_regclass('weir_outbox') IS NOT NULL AND to_regclass('weir_relays') IS NOT NULL,
		EXISTS (SELECT FROM pg_publication WHERE pubname = $1), set_config('row_security', 'off', false),
		CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'local', false) END`, f.publication).
		Scan(&hasTables, &hasPublication, nil, nil); err != nil {
		return err
	}
	if !hasTables {
		if _, err := f.conn.Exec(ctx, outbox.Schema); err != nil {
			return fmt.Errorf("create the outbox tables (outbox.Schema): %w", err)
		}
	}
	if !hasPublication && f.committed == 0 {
		if _, err := f.conn.Exec(ctx, f.createPublication()); err != nil {
			return fmt.Errorf("%w; the owner of weir_outbox can run: %s", err, f.createPublication())
		}
	}
	// Even without a batch, this checks the privileges before the claim makes polling relays stand by.
	if err := f.prune(ctx, &f.pos.Outbox.Newest); err != nil {
		return err
	}
	return outboxtable.ClaimForSlot(ctx, f.conn, f.slot)
}

func (f *outboxFeed) createPublication() string {
	return "CREATE PUBLICATION " + quoteIdentifier(f.publication) + " FOR TABLE weir_outbox " +
		"WITH (publish = 'insert', publish_via_partition_root = true)"
}

func (f *outboxFeed) inspect(ctx context.Context) error {
	var oid uint32
	if err := f.conn.QueryRow(ctx, "SELECT 'weir_outbox'::regclass::oid").Scan(&oid); err != nil {
		return err
	}
	p, err := f.readPublication(ctx, publication{})
	if err != nil {
		return err
	}
	f.table = p.byOID[oid]
	if f.table == nil || !p.inserts || f.table.RowFilter != 0 || findColumns(f.table.Columns, eventColumns) == nil {
		return stop("publication %q must publish all inserts into weir_outbox with all columns; alter it to match: %s",
			f.publication, f.createPublication())
	}
	if state := f.pos.Outbox; state.Membership != f.table.Membership { // the log may lack events, but the table has them
		state.Membership, state.Drained = f.table.Membership, false
	}
	return nil
}

func (f *outboxFeed) fill(ctx context.Context) error {
	if f.snap == nil {
		if err := f.inspectIfDue(ctx); err != nil {
			return err
		}
	}
	for f.snap == nil && !f.pos.Outbox.Drained {
		if err := f.beginCopy(ctx); err != nil {
			return err
		}
	}
	switch {
	case f.snap == nil:
		return f.readLog(ctx, 0, f.interval)
	case !f.pos.reached(f.snap.lsn):
		return f.readLog(ctx, f.snap.lsn, f.interval)
	}
	return f.copyRows(ctx) // the reader stays connected, so that the slot does not count as idle
}

// beginCopy sets f.snap, unless the table was published again while the snapshot was taken.
func (f *outboxFeed) beginCopy(ctx context.Context) (err error) {
	if f.snap, err = f.takeSnapshot(ctx); err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	before := f.pos.Outbox.Membership
	if err := f.inspect(ctx); err != nil || before != f.pos.Outbox.Membership {
		f.closeSnapshot()
		return err
	}
	copying, err := readVisibility(ctx, f.snap.conn)
	if err != nil {
		return err
	}
	return f.awaitVisible(ctx, func(now visibility) bool { return now.includes(copying) })
}

func (f *outboxFeed) copyRows(ctx context.Context) error {
	snap := f.snap
	defer context.AfterFunc(ctx, snap.cancel)()
	if snap.rows == nil {
		if err := lockUnchanged(ctx, snap.conn, f.table); err != nil {
			return copyError(f.table, err)
		}
		f.copier = newEventDecoder(f.conn.TypeMap(), f.table.Columns)
		snap.rows = snap.conn.ExecParams(snap.ctx, f.table.selectColumns("")+" ORDER BY seq", nil, nil, nil, nil)
	}
	for !f.batch.full() {
		row, err := snap.nextRow()
		if err != nil {
			return copyError(f.table, err)
		}
		if row == nil {
			f.pos.Outbox.Drained = true
			f.closeSnapshot()
			return nil
		}
		if err := f.add(f.copier, row, 0); err != nil {
			return err
		}
	}
	return nil
}

func (f *outboxFeed) close() { f.closeSnapshot() }

func (f *outboxFeed) closeSnapshot() {
	if f.snap != nil {
		f.snap.close()
		f.snap = nil
	}
}

func (f *outboxFeed) describe(_ *transaction, r *relation) {
	if delete(f.logged, r.oid); findColumns(r.columns, eventColumns) != nil {
		f.logged[r.oid] = newEventDecoder(f.conn.TypeMap(), r.columns)
	}
}

func (f *outboxFeed) apply(_ context.Context, txn *transaction, c *change) error {
	if c.kind != insertMessage || c.oid != f.table.OID || !f.pos.Outbox.Drained {
		return nil
	}
	d := f.logged[c.oid]
	if d == nil || len(c.new.values) != d.width {
		return stop("at %s, weir_outbox did not have the columns of outbox.Schema; %s", txn.commit, f.startOver())
	}
	return f.add(d, c.new.values, txn.xid)
}

func (f *outboxFeed) add(d *eventDecoder, values [][]byte, xid uint32) error {
	invalid := d.decode(values)
	if d.seq == 0 && invalid != nil {
		return stop("cannot read an event in weir_outbox: %w", invalid)
	}
	record, err := d.row.Record()
	if invalid != nil {
		err = fmt.Errorf("the event with seq %d in weir_outbox is malformed: %w", d.seq, invalid)
	}
	if err != nil {
		stream.Rejected(record, err)
	}
	f.events = append(f.events[:len(f.batch.records)], batchedEvent{d.seq, d.row.CreatedAt, xid})
	f.batch.add(record)
	return nil
}

// eventDecoder reads rows of weir_outbox from their text form.
type eventDecoder struct {
	width   int
	indexes []int // of eventColumns in a row
	plans   []pgtype.ScanPlan
	targets []any

	seq int64
	row outboxtable.Row
}

func newEventDecoder(types *pgtype.Map, columns []column) *eventDecoder {
	d := &eventDecoder{width: len(columns), indexes: findColumns(columns, eventColumns)}
	d.targets = append([]any{&d.seq}, d.row.Fields()...)
	for i, target := range d.targets {
		d.plans = append(d.plans, types.PlanScan(columns[d.indexes[i]].Type, pgtype.TextFormatCode, target))
	}
	return d
}

// decode sets d.seq and d.row, as far as the values allow.
func (d *eventDecoder) decode(values [][]byte) (first error) {
	d.seq, d.row = 0, outboxtable.Row{}
	for i, plan := range d.plans {
		if err := plan.Scan(values[d.indexes[i]], d.targets[i]); err != nil && first == nil {
			first = fmt.Errorf("column %s: %w", eventColumns[i], err)
		}
	}
	return first
}
