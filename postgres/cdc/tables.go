package cdc

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tablesFeed is the feed of [Tables]. It follows the catalog (tables_inspect.go), applies the log (tables_changes.go), copies tables
// (tables_copy.go), and keeps a problem with one table from stopping the others (tables_problems.go).
type tablesFeed struct {
	*session
	topic func(table string) string
	types typeCatalog

	published publication
	tables    map[uint32]*table   // those of published that have a topic, and have left their former one; by OID
	logged    map[uint32]*version // the latest Relation message of each table
	untracked map[uint32]*untrackedTable
	warned    map[[2]string]bool // see warnOnce

	problems map[uint32]error   // from the last inspection, by OID
	failures map[uint32]failure // from the log, by OID
	reported map[string]bool    // the messages of the last report

	waiting   map[uint32]*pendingCopy // by OID
	copyAt    time.Time               // when to look for a table that can be copied; zero if none is pending
	snapshot  *snapshot               // nil unless tables are being copied, or the log is being read up to the snapshot
	copyTurn  bool                    // the last batch came from the log
	undecided []undecidedKey          // see finish

	lsn     lsn // of lsnText
	lsnText []byte
}

func newTablesFeed(s *session, topic func(string) string) *tablesFeed {
	return &tablesFeed{
		session: s, topic: topic, logged: map[uint32]*version{}, untracked: map[uint32]*untrackedTable{}, warned: map[[2]string]bool{},
		failures: map[uint32]failure{}, waiting: map[uint32]*pendingCopy{},
	}
}

func (f *tablesFeed) open(ctx context.Context) error {
	if f.pos.Outbox != nil {
		return stop("the position in Kafka belongs to cdc.Outbox; give each source its own Config.ID and slot")
	}
	if f.pos.Format = tablesFormat; f.pos.Tables == nil {
		f.pos.Tables = map[uint32]*tableState{}
	}
	f.types = typeCatalog{f.conn, map[uint32]*valueType{}}
	// The search path affects the text of row filters, type names and reg* values, so all connections use the same one.
	f.config.RuntimeParams["search_path"] = "pg_catalog"
	_, err := f.conn.Exec(ctx, "SET search_path = pg_catalog")
	return err
}

// fill lets batches from the log and from a snapshot take turns.
func (f *tablesFeed) fill(ctx context.Context) error {
	if err := f.inspectIfDue(ctx); err != nil {
		return err
	}
	if err := withTimeout(ctx, f.renewSnapshot); err != nil {
		return err
	}
	until, timeout := lsn(0), f.interval
	switch s := f.snapshot; {
	case s == nil && !f.copyAt.IsZero():
		timeout = min(timeout, time.Until(f.copyAt))
	case s == nil:
	case !f.pos.reached(s.end):
		until = s.end
	case f.copyTurn:
		f.copyTurn = false
		return f.copyRows(ctx)
	default:
		timeout = 0
	}
	f.copyTurn = true
	err := f.readLog(ctx, until, timeout)
	if reread, ok := errors.AsType[rereadError](err); ok {
		f.closeSnapshot() // it has a part of the transaction
		if cause, ok := reread.error.(failure); ok {
			f.fail(cause)
			f.fatal = f.report(ctx)
		}
		return nil
	}
	return err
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
