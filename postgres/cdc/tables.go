package cdc

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/runtime/ingest"
)

// tablesFeed is the feed of [Tables]. It follows the catalog (tables_inspect.go), applies the log (tables_changes.go), copies tables
// (tables_copy.go), deletes the rows that they have lost (tables_repair.go), keeps a problem with one table from stopping the others
// (tables_problems.go), and writes records (records.go).
type tablesFeed struct {
	*session
	types    typeCatalog
	debezium *debeziumEncoder // nil unless that is the format

	sampleAt time.Time // when checkSharedTopics compares keys again

	published publication
	tables    map[uint32]*table   // those of published that have a topic, and have left their former one; by OID
	logged    map[uint32]*version // the latest Relation message of each table
	described *version            // the latest of all, until the next change
	relatives map[uint32][]*table // the tables by the OIDs of their ancestors and partitions
	untracked map[uint32]*untrackedTable
	warned    map[[2]string]bool // see warnOnce

	problems map[uint32]error   // from the last inspection, by OID
	warnings map[uint32]error   // likewise, for tables that continue
	failures map[uint32]failure // from the log, by OID
	reported map[string]bool    // the messages of the last report

	lastProblems []error // of that report

	waiting   map[uint32]*pendingCopy // by OID
	copyAt    time.Time               // when to look for a table that can be copied; zero if none is pending
	snapshot  *snapshot               // nil unless tables are being copied, or the log is being read up to the snapshot
	copyTurn  bool                    // the last batch came from the log
	undecided []undecidedKey          // see omitUncopied

	repairs   map[string]*repair // by topic
	sweep     *sweep             // nil unless a repair is at that step
	sweepTurn bool               // the last batch did not come from the sweep

	applying lsn // the commit of the last change from the log

	lsn     lsn // of lsnText
	lsnText []byte
}

func newTablesFeed(s *session) feed {
	return &tablesFeed{
		session: s, logged: map[uint32]*version{}, untracked: map[uint32]*untrackedTable{}, warned: map[[2]string]bool{},
		failures: map[uint32]failure{}, waiting: map[uint32]*pendingCopy{}, repairs: map[string]*repair{},
	}
}

func (f *tablesFeed) open(ctx context.Context) error {
	if f.pos.Outbox != nil {
		return stop("the position in Kafka belongs to cdc.Outbox; give each source its own Config.ID and slot")
	}
	ingest.HidePosition(ctx) // a cursor is a key
	f.pos.Format = max(f.pos.Format, tablesFormat)
	if f.pos.Tables == nil {
		f.pos.Tables = map[uint32]*tableState{}
	}
	f.types = typeCatalog{f.conn, f.options.Debezium, map[uint32]*valueType{}}
	if f.options.Debezium != nil {
		f.debezium = newDebeziumEncoder(f.options.Debezium, f.server.database)
	}
	// The search path affects the text of row filters, type names and reg* values, so all connections use the same one.
	f.config.RuntimeParams["search_path"] = "pg_catalog"
	_, err := f.conn.Exec(ctx, "SET search_path = pg_catalog")
	return err
}

// fill lets batches from the log, from a snapshot and from a sweep take turns.
func (f *tablesFeed) fill(ctx context.Context) error {
	if err := f.inspectIfDue(ctx); err != nil {
		return err
	}
	until := f.advanceRepairs(ctx)
	timeout := min(f.interval, time.Until(f.inspectAt)) // a quiet log must not delay the next inspection
	if f.sweep != nil && (f.sweepTurn || f.sweep.isFull()) {
		f.sweepTurn = false
		return f.deleteStaleRows(ctx)
	}
	if f.sweepTurn = true; f.sweep != nil {
		timeout = 0
	}
	if err := withTimeout(ctx, f.renewSnapshot); err != nil {
		return err
	}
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
		cause, failed := reread.error.(failure)
		if s := f.snapshot; s != nil && (s.collected == f.applying || failed && s.writes(cause.table.topic)) {
			f.closeSnapshot()
		}
		if failed {
			f.fail(cause)
			f.fatal = f.report(ctx)
		}
		return nil
	}
	return err
}

func (f *tablesFeed) finish(ctx context.Context) error {
	f.reportUntracked() // before the commit that passes their changes
	if err := f.omitUncopied(ctx); err != nil {
		return err
	}
	if f.sweepTurn {
		f.sweep.noteWritten(f.batch.records)
	}
	if f.host != nil && f.unfinishedTopic() != nil { // its start is reported before the commit, and its end afterwards
		f.publishProblems(ctx)
	}
	return nil
}

func (f *tablesFeed) ack(ctx context.Context) error {
	if f.host != nil {
		f.publishProblems(ctx)
	}
	return nil
}

func (f *tablesFeed) close() {
	f.closeSnapshot()
	f.closeSweep()
}
