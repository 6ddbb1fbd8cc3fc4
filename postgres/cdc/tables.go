package cdc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tablesFeed is the feed of [Tables].
type tablesFeed struct {
	*session
	topic func(table string) string
	types typeCatalog

	published publication
	tables    map[uint32]*table   // those of published that have a topic, by OID
	logged    map[uint32]*version // the latest Relation message of each table
	untracked map[uint32]*untrackedTable
	warned    map[uint32]bool // tables whose replica identity has been reported

	copying   *tableCopy     // the running query of the snapshot
	undecided []undecidedKey // see finish
	lsn       lsn            // of lsnText
	lsnText   []byte
}

func newTablesFeed(s *session, topic func(string) string) *tablesFeed {
	return &tablesFeed{session: s, topic: topic, logged: map[uint32]*version{}, warned: map[uint32]bool{},
		untracked: map[uint32]*untrackedTable{}}
}

func (f *tablesFeed) open(ctx context.Context) error {
	if f.pos.Outbox != nil {
		return stop("the position in Kafka belongs to cdc.Outbox; give each source its own Config.ID and slot")
	}
	if f.pos.Tables == nil {
		f.pos.Tables = map[uint32]*tableState{}
	}
	f.types = typeCatalog{f.conn, map[uint32]*valueType{}}
	// The search path affects the text of row filters, type names and reg* values, so all connections use the same one.
	f.config.RuntimeParams["search_path"] = "pg_catalog"
	_, err := f.conn.Exec(ctx, "SET search_path = pg_catalog")
	return err
}

// inspect brings the position's tables in line with the publication.
func (f *tablesFeed) inspect(ctx context.Context) error {
	published, err := f.readPublication(ctx)
	if err != nil {
		return err
	}
	f.published, f.tables = published, map[uint32]*table{}
	topics := map[uint32]string{}
	for _, t := range f.published.tables {
		if topic := f.topic(t.Name); topic != "" {
			f.tables[t.OID], topics[t.OID] = t, topic
		}
	}
	f.reportMoves(topics)
	f.reportUntracked()
	var problems []error
	for _, t := range f.published.tables {
		if topic := topics[t.OID]; topic != "" {
			problems = append(problems, f.track(t, topic))
		}
	}
	for oid, state := range f.pos.Tables {
		if f.tables[oid] != nil {
			continue
		}
		if state.Removed == 0 {
			f.log.Warn("a table or partition was dropped, detached or excluded; its rows stay in the topic", "oid", oid, "topic", state.Topic)
			state.Removed = f.published.readAt
		}
		if state.Copy == firstCopy || f.pos.LSN >= state.Removed {
			delete(f.pos.Tables, oid)
		}
		state.Copy, state.After = copied, nil
	}
	f.forgetDropped()
	return errors.Join(problems...)
}

// reportMoves warns about rows that a table leaves behind in a topic. It gets the new topic of each table, before they are tracked.
func (f *tablesFeed) reportMoves(topics map[uint32]string) {
	vacated := map[string]bool{}
	for oid, state := range f.pos.Tables {
		if !state.followsLog() || topics[oid] == state.Topic {
			continue
		}
		if vacated[state.Topic] = true; topics[oid] != "" {
			f.log.Warn("a table has moved to another topic; the old topic keeps its rows, and may lack its last changes",
				"table", f.tables[oid].SQLName, "old_topic", state.Topic, "topic", topics[oid])
		}
	}
	for oid, topic := range topics {
		if state := f.pos.Tables[oid]; vacated[topic] && (state == nil || state.Topic != topic) {
			f.log.Warn("a table will be copied into a topic that holds the rows of another table; keys that only the other table had "+
				"stay in the topic", "table", f.tables[oid].SQLName, "topic", topic)
		}
	}
}

// untrackedTable is a table without a state whose changes were skipped.
type untrackedTable struct {
	name     string
	first    lsn
	resolved bool
}

// reportUntracked warns about skipped changes that no snapshot will replace. The topic function cannot excuse them: the log names a
// partition, and its former parent is unknown.
func (f *tablesFeed) reportUntracked() {
	for oid, u := range f.untracked {
		if u.resolved || !f.inspectedAfter(u.first) {
			continue
		}
		if u.resolved = true; f.published.find(oid) == nil {
			f.log.Warn("a table or partition left the publication before the source could copy it; its changes are not captured",
				"table", u.name, "lsn", u.first)
		}
	}
}

// maxDropped is the number of dropped tables or types that a session remembers.
const maxDropped = 10_000

// forgetDropped limits the caches. The server describes a table once per connection, so clearing them takes a new one.
func (f *tablesFeed) forgetDropped() {
	if max(len(f.logged), len(f.warned), len(f.types.known)) > len(f.published.tables)+maxDropped && f.pos.Commit == 0 {
		f.closeReader()
		clear(f.logged)
		clear(f.warned)
		clear(f.untracked)
		clear(f.types.known)
	}
}

// track updates the state of a published table.
func (f *tablesFeed) track(t *table, topic string) error {
	if err := t.checkKey(); err != nil {
		return err
	}
	state := f.pos.Tables[t.OID]
	isNew := state == nil || state.Topic != topic || state.Copy == firstCopy && state.After == nil
	if err := f.checkIdentity(t, isNew); err != nil {
		return err
	}
	switch {
	case isNew:
		state = &tableState{Topic: topic, Key: t.keyNames(), Copy: firstCopy}
		f.pos.Tables[t.OID] = state
		if v := f.logged[t.OID]; v != nil {
			v.format = nil // the key may differ
		}
	case !slices.Equal(state.KeyNumbers, t.keyNumbers()) && !slices.Equal(state.Key, t.keyNames()):
		return stop("the key of table %s has changed from (%s) to (%s), so new records would not replace those in topic %s; "+
			"map the table to a new topic", t.SQLName, strings.Join(state.Key, ", "), strings.Join(t.keyNames(), ", "), topic)
	case t.reformedKey(state.KeyForms) != "":
		return stop("the type or an enum label of key column %s of table %s has changed, so new records may not replace those in topic %s; "+
			"map the table to a new topic", t.reformedKey(state.KeyForms), t.SQLName, topic)
	case state.Membership != t.Membership || state.Attachment != t.Attachment || state.Removed != 0:
		f.log.Warn("a table was rewritten, or published again, and will be copied again; rows that were deleted while it was "+
			"not published, or that a new row filter excludes, stay in the topic", "table", t.SQLName, "topic", topic)
		state.Copy, state.After, state.Removed = repeatCopy, nil, 0
	case state.Partitions != t.Partitions:
		f.log.Warn("the partitions of a table have changed; with publish_via_partition_root, the log lacks rows that were attached, "+
			"detached, dropped or truncated with a partition, or written while it was detached or unlogged", "table", t.SQLName, "topic", topic)
	}
	state.KeyNumbers, state.Membership, state.Partitions = t.keyNumbers(), t.Membership, t.Partitions
	state.KeyForms, state.Attachment = t.keyForms(), t.Attachment
	return nil
}

// checkIdentity rejects a new table if its updates can omit values. It only warns about a table that is being captured, and about one
// with a column list, which PostgreSQL does not allow together with REPLICA IDENTITY FULL. See omittedValue for those.
func (f *tablesFeed) checkIdentity(t *table, isNew bool) error {
	switch {
	case len(t.Incomplete) == 0 || !f.published.updates:
	case isNew && !t.ColumnList:
		return stop("table %s can store large values out of line (TOAST), and the log omits those that an UPDATE does not change; %s",
			t.SQLName, t.toastRemedy())
	case !f.warned[t.OID]:
		f.warned[t.OID] = true
		f.log.Warn("the source will stop if an UPDATE leaves a large (TOAST) value unchanged", "table", t.SQLName, "remedy", t.toastRemedy())
	}
	return nil
}

func (f *tablesFeed) ack(context.Context) error { return nil }

// Values of OperationHeader.
var (
	snapshotOperation = []byte("snapshot")
	insertOperation   = []byte("insert")
	updateOperation   = []byte("update")
	deleteOperation   = []byte("delete")
)

// origin is what a record says about its source.
type origin struct {
	topic  string
	table  []byte
	format *rowFormat
	lsn    lsn
	time   time.Time
}

// write adds a row, or the tombstone of its key, to the batch.
func (f *tablesFeed) write(from *origin, operation []byte, row [][]byte, tombstone bool) (err error) {
	if f.lsn != from.lsn {
		f.lsn, f.lsnText = from.lsn, []byte(from.lsn.String())
	}
	b := &f.batch
	r := b.newRecord(kgo.RecordHeader{Key: TableHeader, Value: from.table}, kgo.RecordHeader{Key: OperationHeader, Value: operation},
		kgo.RecordHeader{Key: LSNHeader, Value: f.lsnText})
	r.Topic, r.Timestamp = from.topic, from.time
	b.reserve(from.format.estimate(row, tombstone))
	start := len(b.data)
	b.data, err = from.format.appendKey(b.data, row)
	r.Key = b.since(start)
	if err == nil && !tombstone {
		start = len(b.data)
		b.data, err = from.format.appendRow(b.data, row)
		r.Value = b.since(start)
	}
	if err != nil {
		return stop("cannot convert a row of table %s at %s to JSON: %w", from.table, from.lsn, err)
	}
	b.add(r)
	return nil
}
