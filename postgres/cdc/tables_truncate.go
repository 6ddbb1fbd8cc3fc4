package cdc

import (
	"context"
	"fmt"
)

const keepTruncatedRows = "keep the old rows in topic %s with ALTER PUBLICATION %s SET (publish = 'insert, update, delete')"

func (f *tablesFeed) truncate(ctx context.Context, txn *transaction, c *change) error {
	for _, oid := range c.truncated {
		if v := f.logged[oid]; v != nil {
			v.next = 0 // another truncated table, and not a partition
		}
		if f.pos.Tables[oid] == nil {
			f.checkRelatives(txn, oid, c)
		}
		t := f.tables[oid]
		if t == nil || !f.lacks(t.topic, c) {
			continue
		}
		if f.noteWriter(oid, txn); f.snapshot.misses(oid, txn) {
			f.abandonSnapshot(fmt.Errorf("table %s was truncated", t.SQLName))
		}
		switch {
		case !f.pos.followsLog(oid):
		case !f.inspectedAfter(txn): // it may have been detached or dropped
			return f.inspectFirst(ctx, txn)
		case !f.published.truncates:
			f.log.Warn("ignoring a TRUNCATE, because the publication no longer includes that operation; the rows stay in the topic",
				"table", t.SQLName, "topic", t.topic, "lsn", txn.commit)
		case f.debezium != nil && (f.debezium.Truncates || f.pos.Truncates):
			if err := f.writeTruncation(ctx, txn, c, t); err != nil {
				return err
			}
		case t.isKeyless():
			f.warnOnce(t.Name, notAppendOnly, "table", t.Name, "topic", t.topic, "lsn", txn.commit)
		case !f.options.acceptsDrift(t.topic, txn.commit): // the log does not list the keys
			f.addDrift(t.topic, drift{At: f.published.readAt, Cause: "table " + t.SQLName + " was truncated", Truncate: true})
			f.inspectSoon()
		}
	}
	return nil
}

// writeTruncation writes Debezium's event, which has no key. Ingest would stop all tables if the topic rejected it.
func (f *tablesFeed) writeTruncation(ctx context.Context, txn *transaction, c *change, t *table) error {
	if err := f.unusableTopics(ctx, []*table{t}, true)[t.topic]; err != nil {
		return rereadError{failure{table: t, truncates: true, ofTopic: true, error: fmt.Errorf("table %s was truncated at %s, and %w; or "+
			keepTruncatedRows, t.SQLName, txn.commit, err, t.topic, quoteIdentifier(f.publication))}}
	}
	from := &origin{topic: t.topic, table: newTableName(t.Namespace, t.Name), lsn: txn.commit, time: txn.time, txn: txn, change: c.lsn}
	return f.write(from, &event{op: truncateOperation})
}
