package cdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
)

// inspect brings the position's tables in line with the publication.
func (f *tablesFeed) inspect(ctx context.Context) error {
	published, err := f.readPublication(ctx, f.published)
	if err == nil {
		err = f.readLabels(ctx, &published)
	}
	if err == nil {
		f.listColumns(&published)
		err = f.readExclusions(ctx, &published)
	}
	if err != nil {
		return err
	}
	f.chooseTopics(published)
	f.comparePublication()
	f.noteDepartures()
	if err := f.noteReturns(ctx); err != nil {
		return err
	}
	f.reportUntracked()
	if f.retireTables() {
		if err := f.flushLog(ctx, published.readAt); err != nil {
			return err
		}
	}
	f.chooseKeys()
	for _, t := range published.tables {
		if f.tables[t.OID] == nil || f.problems[t.OID] != nil {
			continue
		}
		if err := f.track(ctx, t); err != nil {
			f.problems[t.OID] = err
			if state := f.pos.Tables[t.OID]; state != nil && state.Checked == nil {
				state.Checked = new(f.pos.Checked)
			}
		}
	}
	f.pos.Checked = uint32(published.seen.xmin)
	f.checkSharedTopics(ctx)
	if f.conn.IsClosed() { // the callers of probe tolerate its errors
		return errors.New("the connection was lost during an inspection of the tables")
	}
	if err := f.reviewRepairs(ctx, f.reviewDrifts()); err != nil {
		return err
	}
	f.pos.tablesChanged()
	if err := f.limitTables(); err != nil {
		return err
	}
	if f.options.NoSnapshot && f.committed == 0 {
		if err := f.skipCopies(ctx); err != nil {
			return err
		}
	}
	f.reviewSuspensions(ctx)
	f.reviewCopies()
	f.forgetDropped()
	if err := f.report(ctx); err != nil {
		return err
	}
	f.log.Debug("checked the catalog", "xmin", published.seen.xmin)
	return nil
}

// chooseTopics applies the options to a new definition of the publication.
func (f *tablesFeed) chooseTopics(published publication) {
	f.published, f.tables, f.problems = published, map[uint32]*table{}, map[uint32]error{}
	f.relatives, f.warnings = map[uint32][]*table{}, map[uint32]error{}
	for _, t := range published.tables {
		t.topic = f.options.topic(t.Name)
		if f.omitsPartition(t) {
			t.chooseKey(nil, nil) // the advice depends on it
			f.checkLogged(t)
			t.topic = ""
		}
		if t.topic == "" {
			continue
		}
		f.tables[t.OID] = t
		for _, oid := range slices.Concat(t.Lineage, t.Tree) {
			if oid != t.OID {
				f.relatives[oid] = append(f.relatives[oid], t)
			}
		}
	}
}

// skipCopies marks all tables as copied, for a first start without a snapshot. It accepts no table that would have to wait, because
// a later copy would lack the tombstones of the rows that are deleted until then.
func (f *tablesFeed) skipCopies(ctx context.Context) error {
	tables := slices.DeleteFunc(slices.Clone(f.published.tables), func(t *table) bool { return t.topic == "" })
	var problems []error
	for _, t := range tables {
		if err := f.problems[t.OID]; err != nil {
			problems = append(problems, err)
		}
	}
	if len(problems) == 0 {
		unusable := f.unusableTopics(ctx, tables, false)
		for _, topic := range slices.Sorted(maps.Keys(unusable)) {
			problems = append(problems, unusable[topic])
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("a start without a snapshot (NoSnapshot or CDC_SNAPSHOT=false) needs all tables at once, but some cannot be "+
			"captured yet, so none is captured until you correct these problems: %w",
			errors.Join(problems[:min(len(problems), maxJoined)]...))
	}
	for _, t := range tables {
		f.pos.setCopy(t.OID, copied)
	}
	return nil
}

// warnOnce logs a warning unless the session has logged it about the same subject.
func (f *tablesFeed) warnOnce(subject, message string, args ...any) {
	if key := [2]string{subject, message}; !f.warned[key] {
		f.warned[key] = true
		f.log.Warn(message, args...)
	}
}

// untrackedTable is a table without a state whose changes were skipped.
type untrackedTable struct {
	name     string
	first    transaction
	resolved bool
}

// reportUntracked warns about skipped changes that no snapshot will replace. The topic function cannot excuse them: the log names a
// partition, and its former parent is unknown.
func (f *tablesFeed) reportUntracked() {
	for oid, u := range f.untracked {
		if u.resolved || !f.inspectedAfter(&u.first) {
			continue
		}
		if u.resolved = true; f.published.byOID[oid] == nil {
			f.log.Warn("a table or partition left the publication before the source could copy it; its changes are not captured; "+
				"if you need its rows, add it to the publication again",
				"table", u.name, "lsn", u.first.commit)
		}
	}
}

func (f *tablesFeed) inspectedAfter(txn *transaction) bool {
	return f.published.seen.seesLogged(txn.xid)
}

// retireTables handles the tables that have left their topics, and reports whether one has done so since the last inspection. If the
// table has left the publication, or was attached or detached, the topic first gets the changes that are in the log. The table is
// new to its next topic after that.
func (f *tablesFeed) retireTables() (found bool) {
	for oid, state := range f.pos.Tables {
		t := f.tables[oid]
		if t != nil && t.topic == state.Topic {
			continue
		}
		hasLeft := t == nil || t.Root != state.Root || !state.knowsDefinition() && t.Attachment != state.Attachment
		if state.Removed == 0 && hasLeft {
			if state.Removed, found = f.published.readAt, true; t != nil {
				state.MovedBy = t.Reparented
			}
		}
		if !f.pos.followsLog(oid) || f.pos.of(state.Topic).LSN >= state.Removed {
			f.pos.forget(oid)
		} else {
			f.pos.setCopy(oid, copied)
			delete(f.tables, oid)
		}
	}
	return found
}

func (f *tablesFeed) chooseKeys() {
	keys := map[uint32][]string{} // of the partitions that have records, by root
	for oid, t := range f.tables {
		if f.pos.followsLog(oid) {
			t.chooseKey(f.pos.Tables[oid], nil)
			keys[cmp.Or(t.Root, oid)] = t.key.names()
		}
	}
	for oid, t := range f.tables {
		if !f.pos.followsLog(oid) {
			t.chooseKey(nil, keys[t.Root])
		}
	}
}

// track updates the state of a published table. It returns an error if the table cannot be captured as it is.
func (f *tablesFeed) track(ctx context.Context, t *table) error {
	isNew := !f.pos.followsLog(t.OID)
	if isNew {
		f.pos.forget(t.OID)
		f.discardFormat(t.OID) // the key may differ
	}
	f.checkLogged(t)
	if err := cmp.Or(t.checkKey(slices.Contains(f.options.Keyless, t.Name)), f.checkIdentity(t, isNew)); err != nil {
		return err
	}
	if isNew && t.isKeyless() && f.hasReturned(t) {
		f.noteReturn(ctx, t)
	}
	state := f.pos.Tables[t.OID]
	if isNew {
		state = &tableState{Topic: t.topic, Key: t.key.names(), Copy: firstCopy}
		if f.debezium != nil {
			state.KeyFields = state.Key
		}
		f.pos.Tables[t.OID] = state
	} else if err := cmp.Or(f.compareKey(t, state), f.checkScan(t)); err != nil {
		return err
	} else {
		f.noteRepeats(ctx, t)
		f.compareRows(ctx, t, state)
	}
	state.KeyNumbers, state.KeyForms, state.Removed, state.MovedBy = t.key.numbers(), t.keyForms(), 0, 0
	state.Membership, state.Attachment, state.Root = t.Membership, t.Attachment, t.Root
	state.Shape, state.File, state.Altered, state.Labels = t.shape(), t.File, t.Altered, f.published.labelForms(t)
	state.Width, state.Values = t.Attributes.Width, t.valueForms(t.Attributes.Width)
	state.KeyAltered, state.KeyIndex, state.Checked = t.key.altered(), t.key.OID, nil
	if t.Partitioned {
		state.Parts, state.formerTableState = statesOf(t.Parts), formerTableState{}
	}
	if state.Encoding, state.Renamed = t.encoding(f.options.Debezium), nil; !slices.Equal(state.Key, t.key.names()) {
		state.Renamed = t.key.names()
	}
	return nil
}

// checkIdentity rejects a new table if its updates can omit values. It only warns about a table that is being captured, and about one
// that cannot simply get REPLICA IDENTITY FULL. See omittedValue for those.
func (f *tablesFeed) checkIdentity(t *table, isNew bool) error {
	switch {
	case len(t.omissibleColumns()) == 0 || !f.published.updates:
	case isNew && !t.Obstacles.needChoice():
		return stop("table %s can store large values of (%s) out of line (TOAST), and the log omits those that an UPDATE does not change; %s",
			t.SQLName, strings.Join(t.omissibleColumns(), ", "), t.toastRemedy())
	default:
		f.warnOnce(t.SQLName, "the capture of a table will be suspended if an UPDATE leaves a large (TOAST) value unchanged, "+
			"because the WAL omits such a value",
			"table", t.SQLName, "remedy", t.toastRemedy())
	}
	return nil
}

// compareKey handles a table whose rows no longer have the keys of their records. It returns an error if the keys have other columns or
// another format, because the readers of the topic could not decode both kinds.
func (f *tablesFeed) compareKey(t *table, state *tableState) error {
	replaced := !slices.Equal(state.KeyNumbers, t.key.numbers())
	if replaced && !slices.Equal(state.Key, t.key.names()) {
		return stop("the key of table %s has changed from (%s) to (%s), so new records would not replace those in topic %s; "+
			"map the table to a new topic", t.SQLName, strings.Join(state.Key, ", "), strings.Join(t.key.names(), ", "), t.topic)
	}
	reformed := t.reformedKey(state.KeyForms)
	// Readers of Debezium's format take the keys 1 and "1" for the same, so deleting the old one would delete the copied row.
	if reformed != "" && (f.keepsRows(t.topic) || f.debezium != nil && !t.reformsOnlyStrings(state.KeyForms)) {
		return stop("the type or an enum label of key column %s of table %s has changed, so new records may not replace those in topic %s; "+
			"map the table to a new topic", reformed, t.SQLName, t.topic)
	}
	if encoding := t.encoding(f.options.Debezium); encoding != state.Encoding {
		const own = "Weir's format"
		return stop("table %s is now written in %s, so new records would not replace those in topic %s, which have %s"+remedy.List(
			"restore the earlier options",
			"map the table to a new topic",
		), t.SQLName, cmp.Or(encoding, own), t.topic, cmp.Or(state.Encoding, own))
	}
	if reformed != "" {
		f.noteDrift(t.topic, "the type or an enum label of key column %s of table %s has changed", reformed, t.SQLName)
	} else if replaced {
		f.noteDrift(t.topic, "a key column of table %s was replaced by another of the same name, which may have other values", t.SQLName)
	}
	return nil
}

// maxDropped is the number of dropped tables or types that a session remembers.
const maxDropped = 10_000

// forgetDropped limits the caches. The server describes a table once per connection, so clearing them takes a new one.
func (f *tablesFeed) forgetDropped() {
	if max(len(f.logged), len(f.warned)/2, len(f.types.known)) > len(f.published.tables)+maxDropped && f.pos.Commit == 0 {
		f.closeReader()
		clear(f.logged)
		clear(f.warned)
		clear(f.untracked)
		clear(f.types.known)
	}
}

// inspectSoon makes the next batch begin with an inspection.
func (f *tablesFeed) inspectSoon() { f.inspectAt = time.Time{} }
