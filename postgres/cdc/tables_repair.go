package cdc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/kafka/stalekeys"
	"github.com/weirstream/weir/internal/runtime/ingest"
)

// A drift is repaired in three steps, while the log continues.
//
//  1. The log is read up to the drift, so that no later record has a row that the tables have lost. The end of the topic is then the mark.
//  2. All tables of the topic are copied from their beginning. After that, each of their rows has a record after the mark.
//  3. A sweep finds the keys that have a row before the mark and no record after it, and each gets a tombstone.
//
// The mark commits together with the start of the copies, and the drift is removed together with the last tombstone. After a crash, the
// sweep begins again, and does not find the keys that it has deleted. A further drift does not interrupt a repair, which might otherwise
// never end, but causes another one.

// repairMark is the stored result of the first step.
type repairMark struct {
	ingest.Mark
	Time time.Time `json:"time"` // of the tombstones; by the server's clock, and before the changes that follow the mark
}

// repair is what a session knows about a topic whose drift it repairs.
type repair struct {
	tables []*table  // none if a partitioned table has lost its last partition
	named  *table    // for messages and headers
	after  lsn       // from an inspection that is not older than the drift
	time   time.Time // of that inspection

	obstacle error // why the last attempt has failed
	retryAt  time.Time
}

// reviewRepairs brings f.repairs in line with an inspection. due has the tables of each topic that is to be repaired.
func (f *tablesFeed) reviewRepairs(ctx context.Context, due map[string][]*table) error {
	roots, err := f.emptiedRoots(ctx)
	if err != nil {
		return fmt.Errorf("find the tables that have lost their last partition: %w", err)
	}
	for topic := range roots {
		due[topic] = []*table{}
	}
	maps.DeleteFunc(f.repairs, func(topic string, _ *repair) bool { return due[topic] == nil })
	needsLog := false
	for topic, tables := range due {
		r, d := f.repairs[topic], f.pos.Drifts[topic]
		if r == nil {
			f.log.Warn("a topic may have rows that its table has lost; the table will be copied again, and those rows deleted",
				"topic", topic, "cause", d.Cause)
			r = &repair{}
			f.repairs[topic] = r
		}
		if r.tables, r.named = tables, roots[topic]; len(tables) > 0 {
			r.named = tables[0]
		}
		if r.after == 0 || r.after < d.At {
			r.after, r.time, needsLog = f.published.readAt, f.published.readTime, true
		}
		if r.obstacle != nil {
			f.warn(r.named, fmt.Errorf("cannot delete the rows that table %s may have lost from topic %s: %w; the source tries again; "+
				"to keep those rows instead, add %[2]s to Options.AcceptDrift or CDC_ACCEPT_DRIFT", r.named.Name, topic, r.obstacle))
		}
	}
	if !needsLog {
		return nil
	}
	return f.flushLog(ctx, f.published.readAt)
}

// emptiedRoots returns the partitioned tables that are published without a partition, and whose topic is to be repaired, by topic.
func (f *tablesFeed) emptiedRoots(ctx context.Context) (map[string]*table, error) {
	vacated := maps.Clone(f.pos.Drifts)
	for _, t := range f.tables {
		delete(vacated, t.topic)
	}
	if len(vacated) == 0 {
		return nil, nil
	}
	roots := map[string]*table{}
	var t table
	rows, _ := f.conn.Query(ctx, rootsQuery, f.publication)
	_, err := pgx.ForEachRow(rows, []any{&t.OID, &t.Namespace, &t.Name}, func() error {
		t.SQLName, t.topic = t.Name, f.options.topic(t.Name)
		if vacated[t.topic].Repairable && !f.keepsRows(t.topic) && !slices.Contains(f.options.Keyless, t.Name) {
			roots[t.topic] = new(t)
		}
		return nil
	})
	return roots, err
}

// knownTables returns the published tables, and the results of emptiedRoots.
func (f *tablesFeed) knownTables() []*table {
	tables := slices.Clip(f.published.tables)
	for _, r := range f.repairs {
		if len(r.tables) == 0 {
			tables = append(tables, r.named)
		}
	}
	return tables
}

// awaitsMark reports whether a copy into a topic would be in vain, because a repair is about to begin it again.
func (f *tablesFeed) awaitsMark(topic string) bool {
	r := f.repairs[topic]
	return r != nil && r.obstacle == nil && f.pos.Drifts[topic].Mark == nil
}

// advanceRepairs begins the steps that are due. It runs while the batch is empty. It returns the LSN that a first step waits for, or 0.
func (f *tablesFeed) advanceRepairs(ctx context.Context) (awaited lsn) {
	if f.sweep != nil && !f.maySweep(f.sweep.topic) {
		f.closeSweep()
	}
	for _, topic := range slices.Sorted(maps.Keys(f.repairs)) {
		switch r, d := f.repairs[topic], f.pos.Drifts[topic]; {
		case time.Now().Before(r.retryAt) || f.pos.Behind[topic] != nil:
		case d.Mark != nil:
			if f.sweep == nil && f.maySweep(topic) {
				f.beginSweep(ctx, topic, d.Mark)
			}
		case r.after < d.At:
			f.inspectSoon()
		case f.pos.reached(r.after):
			f.beginCopies(ctx, topic)
		case awaited == 0 || r.after < awaited:
			awaited = r.after
		}
	}
	return awaited
}

func (f *tablesFeed) beginCopies(ctx context.Context, topic string) {
	mark, err := ingest.HostOf(ctx).Mark(ctx, topic)
	if err != nil {
		f.postponeRepair(topic, err)
		return
	}
	r, d := f.repairs[topic], f.pos.Drifts[topic]
	d.Mark, d.Again = &repairMark{mark, r.time.UTC()}, false
	f.pos.setDrift(topic, d)
	for _, t := range r.tables {
		if f.pos.followsLog(t.OID) { // the first copy of any other table is still to come
			f.copyAgain(t.OID)
		}
	}
	r.obstacle, f.copyAt = nil, time.Now()
}

// maySweep reports whether all tables of a topic have been copied since its mark.
func (f *tablesFeed) maySweep(topic string) bool {
	r := f.repairs[topic]
	return r != nil && f.pos.Drifts[topic].Mark != nil && f.pos.Behind[topic] == nil && !slices.ContainsFunc(r.tables, func(t *table) bool {
		state := f.pos.Tables[t.OID]
		return state == nil || state.Copy != copied
	})
}

func (f *tablesFeed) beginSweep(ctx context.Context, topic string, mark *repairMark) {
	switch before, after, err := ingest.HostOf(ctx).History(ctx, topic, mark.Mark); {
	case errors.Is(err, ingest.ErrMarkLost):
		f.log.Warn("the repair of a topic begins again", "topic", topic, "cause", err)
		f.repeatRepair(topic)
	case err != nil:
		f.postponeRepair(topic, err)
	default:
		finder := stalekeys.Finder{Dir: ingest.StateDir(ctx), Limit: f.keyBytes}
		if f.debezium != nil {
			finder.HasRow = envelopeHasRow
		}
		if f.host == nil { // a SQL job checks its topics at its start, and can return to one after it has started over on another server
			evidence := f.newSweepEvidence(topic)
			before, after = evidence.checking(before), evidence.checking(after)
		}
		f.sweep = startSweep(topic, before, after, finder)
	}
}

// deleteStaleRows adds tombstones until the batch is full, the sweep has ended, or copyTimeout has passed.
func (f *tablesFeed) deleteStaleRows(ctx context.Context) error {
	s := f.sweep
	t := f.repairs[s.topic].named
	from := &origin{topic: s.topic, table: newTableName(t.Namespace, t.Name), lsn: f.pos.LSN, time: f.pos.Drifts[s.topic].Mark.Time}
	timer := time.NewTimer(copyTimeout)
	defer timer.Stop()
	for !f.batch.full() {
		select {
		case key, ok := <-s.found:
			if !ok {
				f.endSweep()
				return nil
			}
			if !s.wasWritten(key) {
				f.writeDeletion(from, key)
			}
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (f *tablesFeed) endSweep() {
	topic, err := f.sweep.topic, f.sweep.err
	f.closeSweep()
	switch {
	case err != nil:
		f.postponeRepair(topic, err)
	case f.pos.Drifts[topic].Again:
		f.repeatRepair(topic)
	default:
		f.log.Info("repaired a topic", "topic", topic)
		delete(f.pos.Drifts, topic)
		delete(f.repairs, topic)
		f.pos.tablesChanged()
		f.inspectSoon()
	}
}

func (f *tablesFeed) repeatRepair(topic string) {
	d := f.pos.Drifts[topic]
	d.Mark, d.Again = nil, false
	f.pos.setDrift(topic, d)
	f.repairs[topic].obstacle = nil
	f.inspectSoon()
}

// postponeRepair waits long, because an attempt can read the whole topic.
func (f *tablesFeed) postponeRepair(topic string, obstacle error) {
	r := f.repairs[topic]
	r.obstacle, r.retryAt = obstacle, time.Now().Add(overdueIntervals*f.interval)
	f.inspectSoon()
}

func (f *tablesFeed) closeSweep() {
	if f.sweep != nil {
		f.sweep.close()
		f.sweep = nil
	}
}
