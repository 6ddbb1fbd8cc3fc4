package cdc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// version is a table's definition at the current point of the log.
type version struct {
	*relation
	since  uint32 // the transaction in which the server described it
	name   *tableName
	format *rowFormat // nil until a change needs it

	expires lsn    // the commit from which the format must be prepared again, because it may withhold too much
	next    uint32 // the relation that the server described next; see checkPartition
}

func (f *tablesFeed) describe(txn *transaction, r *relation) {
	if f.published.byOID[r.oid] == nil && !f.inspectedAfter(txn) {
		f.inspectSoon()
	}
	if f.described != nil && f.described.since == txn.xid {
		f.described.next = r.oid
	}
	f.described = &version{relation: r, since: txn.xid, name: newTableName(r.schema, r.name)}
	f.logged[r.oid] = f.described
}

// discardFormat makes the next change of a table prepare its format again.
func (f *tablesFeed) discardFormat(oid uint32) {
	if v := f.logged[oid]; v != nil {
		v.format = nil
	}
}

func (f *tablesFeed) apply(ctx context.Context, txn *transaction, c *change) error {
	f.applying, f.described = txn.commit, nil
	if c.kind == truncateMessage {
		return f.truncate(ctx, txn, c)
	}
	state, v := f.pos.Tables[c.oid], f.logged[c.oid]
	if v == nil || !v.fits(c.old, c.kind == deleteMessage) || !v.fits(c.new, c.kind != deleteMessage) {
		return fmt.Errorf("the server sent a change at %s that does not match its description of table %d; if this recurs, "+
			"report a bug in Weir, because only a defect of Weir or the server can cause it", txn.commit, c.oid)
	}
	if state == nil && f.untracked[c.oid] == nil {
		f.untracked[c.oid] = &untrackedTable{name: v.relation.name, first: *txn}
	}
	if state == nil {
		f.checkRelatives(txn, c.oid, c)
		return nil
	}
	partition := v.next
	v.next = 0
	if !f.lacks(state.Topic, c) || state.hasLeft(txn, v) {
		return nil
	}
	if state.Copy != copied {
		if f.noteWriter(c.oid, txn); !f.pos.followsLog(c.oid) && !f.snapshot.misses(c.oid, txn) {
			return nil
		}
	}
	if state.Removed != 0 && f.published.byOID[c.oid] == nil {
		f.refreshDefaults(txn, state)
	}
	if partition != 0 {
		if err := f.checkPartition(ctx, txn, f.tables[c.oid], partition); err != nil {
			return err
		}
	}
	switch err := f.applyRow(ctx, txn, c, state, v); {
	case err == nil || !isStop(err):
		return err
	case f.tables[c.oid] == nil: // the table has left the topic, so nothing could repair the change
		f.warnOnce(v.relation.name, "a change of a table could not be published, and the topic will lack it, because the table is no longer "+
			"captured into this topic", "topic", state.Topic, "error", err)
		f.noteLoggedDrift(txn, state.Topic, "it lacks changes of table %s, which has left it", v.relation.name)
	case !f.pos.followsLog(c.oid): // a later snapshot will include the change
		f.abandonSnapshot(err)
	case !errors.As(err, new(unkeyedError)):
		return f.failed(f.tables[c.oid], err)
	case f.keepsRows(state.Topic):
		return f.failed(f.tables[c.oid], stop("at %s, %w, so the change would not replace its record in topic %s; map the table to a new topic",
			txn.commit, err, state.Topic))
	default:
		f.noteLoggedDrift(txn, state.Topic, "%v", err)
	}
	return nil
}

// An unkeyedError says why the log does not give the key of a change's record. A repair can take the place of such a change.
type unkeyedError struct{ error }

func unkeyed(format string, args ...any) error {
	return stopError{unkeyedError{fmt.Errorf(format, args...)}}
}

// lacks reports whether a topic needs a change now.
func (f *tablesFeed) lacks(topic string, c *change) bool {
	return !f.pos.isSuspended(topic) && f.pos.of(topic).compare(c.end) < 0
}

// hasLeft reports whether a change came after its table left the topic. The log does not show ATTACH and DETACH PARTITION, but the
// server describes a table again after them.
func (s *tableState) hasLeft(txn *transaction, v *version) bool {
	return s.Removed != 0 && (txn.commit >= s.Removed || s.MovedBy != 0 && int32(v.since-s.MovedBy) > 0)
}

func (v *version) fits(t tuple, required bool) bool {
	return len(t.values) == len(v.columns) || len(t.values) == 0 && !required
}

// applyRow writes an insert, an update or a delete. A stopError concerns only its table.
func (f *tablesFeed) applyRow(ctx context.Context, txn *transaction, c *change, state *tableState, v *version) error {
	if v.format == nil || txn.commit >= v.expires {
		if err := f.prepare(ctx, txn, v, state); err != nil {
			return err
		}
	}
	if state.isKeyless() && f.debezium == nil && c.kind != insertMessage {
		if c.kind == updateMessage && state.Copy != copied {
			f.noteUpdate(c.oid)
		}
		f.warnOnce(v.relation.name, notAppendOnly, "table", v.relation.name, "topic", state.Topic, "lsn", txn.commit)
		return nil
	}
	from := &origin{topic: state.Topic, table: v.name, format: v.format, lsn: txn.commit, time: txn.time, txn: txn, change: c.lsn}
	omitted, before, after := c.restoreUnchanged(v.format), c.old.values, c.new.values
	rekeyed := c.kind == updateMessage && len(before) > 0 && !sameKey(v.format.key, before, after)
	if omitted >= 0 && rekeyed { // the next copy supplies the new row, but not this tombstone
		if err := f.applyEvent(c.oid, state, from, &event{op: deleteOperation, before: before}); err != nil {
			return err
		}
	}
	if err := f.checkLabels(ctx, txn, v, after); err != nil {
		return err
	}
	switch {
	case omitted >= 0:
		return f.omittedValue(ctx, txn, c.oid, v.columns[omitted].Name)
	case c.kind == insertMessage:
		return f.applyEvent(c.oid, state, from, &event{op: insertOperation, after: after})
	case c.kind == deleteMessage:
		return f.applyEvent(c.oid, state, from, &event{op: deleteOperation, before: before})
	case !rekeyed:
		return f.applyEvent(c.oid, state, from, &event{op: updateOperation, before: before, after: after})
	}
	if err := f.applyEvent(c.oid, state, from, &event{op: deleteOperation, before: before, other: after}); err != nil {
		return err
	}
	return f.applyEvent(c.oid, state, from, &event{op: insertOperation, after: after, other: before})
}

const notAppendOnly = "a table without a key is an append-only stream, so its topic does not get updates, deletes and truncations"

func (f *tablesFeed) applyEvent(oid uint32, state *tableState, from *origin, e *event) error {
	if err := from.checkKey(e.row()); err != nil {
		return err
	}
	if state.Copy != copied {
		return f.writeDuringCopy(oid, from, e)
	}
	return f.write(from, e)
}

// prepare sets v.format.
func (f *tablesFeed) prepare(ctx context.Context, txn *transaction, v *version, state *tableState) (err error) {
	v.format = nil
	current := f.tables[v.oid]
	if current != nil {
		if err := f.confirmDefinition(ctx, txn, current); err != nil {
			return err
		}
		if err := f.matchLoggedNames(ctx, txn, v, current); err != nil {
			return err
		}
		v.name = newTableName(current.Namespace, current.Name)
	}
	key := v.findKey(state, current)
	if key != nil && current != nil {
		if err := f.compareLoggedKey(ctx, v, key, current); err != nil {
			return err
		}
	}
	if key == nil {
		return unkeyed("table %s was not identified by the key (%s) that its records have", v.name, strings.Join(state.Key, ", "))
	}
	if current != nil && slices.Equal(key, findColumns(v.columns, current.key.names())) && !slices.Equal(state.Key, current.key.names()) {
		state.Key = current.key.names()
		f.pos.tablesChanged()
	}
	if err := f.withhold(txn, v, key, current); err != nil {
		return err
	}
	v.format, err = f.types.newFormat(ctx, v.columns, key, state.KeyFields)
	return err
}

// confirmDefinition calls inspectFirst if t is older than a transaction, and is no longer the table's definition. The change could
// otherwise get the wrong key, or go to a topic that another table has taken over.
func (f *tablesFeed) confirmDefinition(ctx context.Context, txn *transaction, t *table) error {
	if f.inspectedAfter(txn) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if err := f.awaitTransaction(ctx, txn); err != nil {
		return err
	}
	var same bool
	if err := f.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_class c WHERE c.oid = $1 AND "+tableVersion+" = $2)", t.OID, t.Version).
		Scan(&same); err != nil || same {
		return err
	}
	return f.inspectFirst(ctx, txn)
}

// inspectFirst returns the error with which apply gets a transaction again, after an inspection that sees it.
func (f *tablesFeed) inspectFirst(ctx context.Context, txn *transaction) error {
	if err := f.awaitTransaction(ctx, txn); err != nil {
		return err
	}
	f.inspectSoon()
	return rereadError{errors.New("the last inspection is older than the transaction")}
}

func (f *tablesFeed) awaitTransaction(ctx context.Context, txn *transaction) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return f.awaitVisible(ctx, func(now visibility) bool { return now.seesLogged(txn.xid) })
}

// restoreUnchanged takes the omitted values of the new row from the old one. It returns a column of the format for which that
// failed, or -1.
func (c *change) restoreUnchanged(format *rowFormat) (omitted int) {
	omitted = -1
	for _, i := range c.new.unchanged {
		if len(c.old.values) > 0 && c.old.values[i] != nil {
			c.new.values[i] = c.old.values[i]
		} else if slices.Contains(format.fields, i) || slices.Contains(format.key, i) {
			omitted = i
		}
	}
	return omitted
}

func sameKey(key []int, a, b [][]byte) bool {
	for _, i := range key {
		if !bytes.Equal(a[i], b[i]) {
			return false
		}
	}
	return true
}

func (o *origin) checkKey(row [][]byte) error {
	for _, i := range o.format.key {
		if row[i] == nil {
			return unkeyed("a change of table %s lacks the key column %s (give all partitions the table's replica identity)",
				o.table, o.format.columns[i].Name)
		}
	}
	return nil
}

// omittedValue handles an update whose row is incomplete. Once the operator has removed the cause, a new copy supplies the row.
func (f *tablesFeed) omittedValue(ctx context.Context, txn *transaction, oid uint32, column string) error {
	t := f.tables[oid]
	omitted := fmt.Errorf("an UPDATE of table %s at %s left a large (TOAST) value in column %s unchanged, so the log omits it",
		f.logged[oid].name, txn.commit, column)
	switch {
	case t == nil || !f.pos.followsLog(oid):
		return stopError{omitted}
	case t.isKeyless():
		return stop("%w; give the table and all its partitions REPLICA IDENTITY FULL, and map the table to a new topic", omitted)
	case f.pos.Tables[oid].Copy == repeatCopy && f.pos.Cursors[oid] == nil:
		if f.snapshot.misses(oid, txn) {
			f.abandonSnapshot(omitted)
		}
	case !f.inspectedAfter(txn):
		return f.inspectFirst(ctx, txn)
	case len(t.omissibleColumns()) > 0:
		return stop("%w; %s the source then copies the table again", omitted, t.toastRemedy())
	default:
		f.log.Warn("the WAL has updates that omit a large (TOAST) value, from before the table's definition was corrected; "+
			"copying the table again instead of publishing those updates; the copy supplies the current rows, so no action is needed",
			"table", t.SQLName, "topic", t.topic, "column", column, "lsn", txn.commit)
		f.copyAgain(oid)
	}
	return nil
}
