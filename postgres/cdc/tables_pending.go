package cdc

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/runtime/ingest"
)

const (
	// overdueIntervals is the number of inspection intervals after which a copy without progress is reported, whatever the cause.
	overdueIntervals = 12
	// minWriterPoll is the shortest time between two checks whether the writers of a table have finished.
	minWriterPoll = 20 * time.Millisecond
	// maxSnapshotTables is the number of tables that one snapshot can include.
	maxSnapshotTables = 1000
)

// pendingCopy is what a session knows about a table that needs a snapshot.
//
// A snapshot must see each transaction whose changes of the table will not come from the log afterwards. There are two kinds. One wrote
// to the table before it was published. The other has been read from the log, but is not visible yet, as while it waits for a
// synchronous standby. Both hold a lock on the table until they are visible, so it suffices to list the holders once, and to add the
// transactions that the log shows from then on. Transactions that do not write to the table delay nothing.
type pendingCopy struct {
	table   *table
	listed  bool     // writers includes the holders of locks
	writers []uint32 // transaction IDs
	awaited uint32   // the one that prevented the last attempt, or 0

	since    time.Time // of the last progress
	unusable error     // why the topic could not be written at the last attempt
	obstacle error     // why an attempt has failed since the last progress
	retryAt  time.Time
}

// problem returns why the copy needs attention, or nil. Most obstacles go away by themselves, and count only when they have lasted.
func (p *pendingCopy) problem(interval time.Duration) error {
	t := p.table
	switch {
	case p.unusable != nil:
		return fmt.Errorf("table %s waits, because %w", t.SQLName, p.unusable)
	case isStop(p.obstacle):
		return p.obstacle
	case time.Since(p.since) < overdueIntervals*interval:
		return nil
	case p.awaited != 0:
		return fmt.Errorf("the copy of table %s waits for transaction %d, which has written to it; commit or end that transaction",
			t.SQLName, p.awaited)
	}
	return p.obstacle
}

func (p *pendingCopy) postpone(obstacle error, delay time.Duration) {
	p.obstacle, p.retryAt = obstacle, time.Now().Add(delay)
}

// copyAgain starts a copy of a table whose rows may be in Kafka.
func (f *tablesFeed) copyAgain(oid uint32) {
	if f.snapshot.has(oid) {
		f.closeSnapshot()
	}
	f.pos.setCopy(oid, repeatCopy)
	f.waiting[oid], f.copyAt = &pendingCopy{table: f.tables[oid], since: time.Now()}, time.Now()
}

// reviewCopies brings f.waiting and the snapshot in line with an inspection.
func (f *tablesFeed) reviewCopies() {
	previous := f.waiting
	f.waiting, f.copyAt = map[uint32]*pendingCopy{}, time.Now()
	for oid, t := range f.tables {
		if state := f.pos.Tables[oid]; state == nil || state.Copy == copied || f.problems[oid] != nil {
			continue
		}
		p := previous[oid]
		if p == nil || p.table != t {
			p = &pendingCopy{table: t, since: time.Now()}
		}
		p.writers = slices.DeleteFunc(p.writers, f.published.seen.seesLogged)
		if f.waiting[oid] = p; !t.isReadable() || t.RowSecurity {
			p.postpone(f.deniedError(t), f.interval)
		}
	}
	if f.snapshot != nil && slices.ContainsFunc(f.snapshot.queue, func(c *tableCopy) bool { return !f.mayCopy(c.pendingCopy) }) {
		f.closeSnapshot()
	}
}

func (f *tablesFeed) deniedError(t *table) error {
	user := quoteIdentifier(f.config.User)
	if t.isReadable() {
		return stop("cannot copy table %s, because row-level security would hide rows; run ALTER ROLE %s BYPASSRLS;", t.SQLName, user)
	}
	return stop("cannot copy table %s: the user needs SELECT on it, which pg_read_all_data also gives for future partitions; "+
		"run GRANT USAGE ON SCHEMA %s TO %s; GRANT SELECT ON %[1]s TO %[3]s;", t.SQLName, t.Schema, user)
}

// mayCopy reports whether p is current, and nothing in the database is known to prevent the copy.
func (f *tablesFeed) mayCopy(p *pendingCopy) bool {
	t := p.table
	return f.waiting[t.OID] == p && f.pos.Behind[t.topic] == nil && !f.awaitsMark(t.topic) && t.isReadable() && !t.RowSecurity
}

// noteWriter records that the log has passed a change of a table.
func (f *tablesFeed) noteWriter(oid uint32, txn *transaction) {
	if p := f.waiting[oid]; p != nil && p.listed && (len(p.writers) == 0 || p.writers[len(p.writers)-1] != txn.xid) {
		p.writers = append(p.writers, txn.xid)
	}
}

// readyCopies returns the tables that a snapshot can include if it is taken before the log is read on. It postpones the others.
func (f *tablesFeed) readyCopies(ctx context.Context) ([]*pendingCopy, error) {
	var fresh, resumed []*pendingCopy
	for _, t := range f.published.tables {
		switch p := f.waiting[t.OID]; {
		case p == nil || !f.mayCopy(p) || time.Now().Before(p.retryAt):
		case f.pos.Cursors[t.OID] == nil:
			fresh = append(fresh, p)
		default:
			resumed = append(resumed, p)
		}
	}
	due := append(fresh, resumed...) // a new partition does not wait for the end of a large table
	if due = due[:min(len(due), maxSnapshotTables)]; len(due) == 0 {
		return nil, nil
	}
	var tables []*table
	for _, p := range due {
		tables = append(tables, p.table)
	}
	unusable := f.unusableTopics(ctx, tables, false)
	if err := f.listWriters(ctx, due); err != nil {
		return nil, fmt.Errorf("read pg_locks: %w", err)
	}
	now, err := readVisibility(ctx, f.conn.PgConn())
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(due, func(p *pendingCopy) bool {
		p.unusable, p.writers, p.awaited = unusable[p.table.topic], slices.DeleteFunc(p.writers, now.seesLogged), 0
		switch {
		case p.unusable != nil:
			p.retryAt = time.Now().Add(f.interval)
		case len(p.writers) > 0:
			p.awaited, p.retryAt = p.writers[0], time.Now().Add(min(max(minWriterPoll, time.Since(p.since)/4), f.interval))
		default:
			return false
		}
		return true
	}), nil
}

// unusableTopics creates the tables' topics if the options say so, and returns the cause for each one that cannot take their records.
// With truncation, the record is one without a key.
func (f *tablesFeed) unusableTopics(ctx context.Context, tables []*table, truncation bool) map[string]error {
	var topics []ingest.Destination
	for _, t := range tables {
		d := ingest.Destination{Name: t.topic, Keyless: truncation || t.isKeyless()}
		if !truncation {
			d.Create = (*ingest.NewTopic)(f.options.CreateTopics)
		}
		topics = append(topics, d)
	}
	return ingest.HostOf(ctx).UnusableTopics(ctx, topics)
}

// listWriters finds the running transactions that have written to the tables, unless that was done before.
func (f *tablesFeed) listWriters(ctx context.Context, copies []*pendingCopy) error {
	unlisted := map[uint32]*pendingCopy{}
	for _, p := range copies {
		if !p.listed {
			for _, oid := range p.table.Tree {
				unlisted[oid] = p
			}
		}
		p.listed = true
	}
	if len(unlisted) == 0 {
		return nil
	}
	var oid, xid uint32
	rows, _ := f.conn.Query(ctx, `WITH locks AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted)
		SELECT t.relation, x.transactionid::text::oid FROM locks t JOIN locks x USING (virtualtransaction)
		WHERE t.mode = 'RowExclusiveLock' AND t.locktype = 'relation' AND x.locktype = 'transactionid' AND x.mode = 'ExclusiveLock'
		AND t.database = (SELECT oid FROM pg_database WHERE datname = current_database())`)
	_, err := pgx.ForEachRow(rows, []any{&oid, &xid}, func() error {
		if p := unlisted[oid]; p != nil {
			p.writers = append(p.writers, xid)
		}
		return nil
	})
	return err
}

// nextAttempt returns the time at which readyCopies can next find a table, or zero if that takes an inspection.
func (f *tablesFeed) nextAttempt() (at time.Time) {
	for _, p := range f.waiting {
		if f.mayCopy(p) && (at.IsZero() || p.retryAt.Before(at)) {
			if at = p.retryAt; at.IsZero() {
				return time.Now()
			}
		}
	}
	return at
}
