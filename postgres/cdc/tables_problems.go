package cdc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/runtime/ingest"
)

// A problem with one table does not stop the others, and no change is skipped because of it.
//
// If Kafka has no row of the table yet, its copy waits. Otherwise its topic is suspended: the position keeps the topic's point in the
// log, and the slot retains the log from there. When the cause is gone, the log is read again from that point. A change is written
// only if it is after the point of its topic, so the other topics get nothing twice.

// failure is a change that cannot be written. The log is read again once the table or the publication has another definition.
type failure struct {
	error
	table     *table
	truncates bool // of the publication
	ofTopic   bool // the topic has refused a record without a key, so it is enough if that changes
}

// failed returns the error with which apply suspends a table.
func (f *tablesFeed) failed(t *table, err error) error {
	return rereadError{failure{error: err, table: t, truncates: f.published.truncates}}
}

// fail suspends the topic of a failure. The position must be before the change.
func (f *tablesFeed) fail(cause failure) {
	f.failures[cause.table.OID] = cause
	f.pos.suspend(cause.table.topic)
}

// holdBack gives a table a problem during an inspection, unless it has one.
func (f *tablesFeed) holdBack(t *table, problem error) {
	if f.problems[t.OID] == nil {
		f.problems[t.OID] = problem
	}
	if !f.pos.followsLog(t.OID) {
		f.pos.forget(t.OID)
	}
}

// warn gives a table a warning during an inspection. The table continues.
func (f *tablesFeed) warn(t *table, warning error) {
	f.warnings[t.OID] = ingest.Warning{Err: errors.Join(f.warnings[t.OID], warning)}
}

// reviewSuspensions suspends and resumes topics after an inspection.
func (f *tablesFeed) reviewSuspensions(ctx context.Context) {
	for oid, cause := range f.failures {
		if f.tables[oid] != cause.table || cause.truncates != f.published.truncates || !f.pos.followsLog(oid) ||
			cause.ofTopic && len(f.unusableTopics(ctx, []*table{cause.table}, true)) == 0 {
			delete(f.failures, oid)
		}
	}
	suspended := map[string]bool{} // has an entry for each topic that follows the log
	for oid, state := range f.pos.Tables {
		if f.pos.followsLog(oid) {
			suspended[state.Topic] = suspended[state.Topic] || f.problems[oid] != nil || f.failures[oid].error != nil
		}
	}
	for topic, behind := range f.pos.Behind {
		if remains, needed := suspended[topic]; !needed {
			delete(f.pos.Behind, topic)
		} else if behind.suspended && !remains {
			f.log.Info("resuming a topic", "topic", topic, "lsn", behind.LSN)
			behind.suspended = false
		}
	}
	for topic, is := range suspended {
		if is {
			f.pos.suspend(topic)
		}
	}
}

// limitTables makes the newest tables wait if the position has no room for them.
func (f *tablesFeed) limitTables() error {
	encoded, err := f.pos.encodeTables()
	drifts, errDrifts := json.Marshal(f.pos.Drifts) // they do not count, so that removing a table makes room
	err = errors.Join(err, errDrifts)
	excess := len(encoded) - len(drifts) - f.tablesBytes
	for i := len(f.published.tables) - 1; i >= 0 && excess > 0 && err == nil; i-- {
		t := f.published.tables[i]
		if state := f.pos.Tables[t.OID]; state != nil && !f.pos.followsLog(t.OID) {
			encoded, err = json.Marshal(state)
			excess -= len(encoded)
			f.pos.forget(t.OID)
			f.problems[t.OID] = stop("table %s waits, because the position's list of tables has reached its limit of %d bytes"+remedy.List(
				"ignore the tables that you do not need",
				"move tables to another publication and source",
			), t.SQLName, f.tablesBytes)
		}
	}
	return err
}

// problemOf returns why a table is not being captured, or else its ingest.Warning, or nil. The error is a stopError if the table cannot
// continue without an operator.
func (f *tablesFeed) problemOf(t *table) error {
	if err := f.problems[t.OID]; err != nil {
		return err
	}
	if err := f.failures[t.OID].error; err != nil {
		return err
	}
	if p := f.waiting[t.OID]; p != nil {
		return cmp.Or(p.problem(f.interval), f.warnings[t.OID])
	}
	return f.warnings[t.OID]
}

// maxJoined is the number of problems that an error lists. The log has all of them.
const maxJoined = 10

// report logs new problems, and passes all of them to Ingest. It returns an error if they leave no table that can continue.
func (f *tablesFeed) report(ctx context.Context) error {
	var problems []error
	previous, working := f.reported, false
	f.reported = map[string]bool{}
	for _, t := range f.knownTables() {
		if t.topic == "" && f.warnings[t.OID] == nil {
			continue
		}
		err, suspended := f.problemOf(t), f.pos.isSuspended(t.topic)
		hasDrift := f.pos.Drifts[t.topic].isProven() // an error would keep it out of the stored position
		continues := t.topic != "" && !suspended && !isStop(err)
		working = working || continues || hasDrift || f.failures[t.OID].ofTopic
		if err == nil || f.reported[err.Error()] {
			continue
		}
		problems, f.reported[err.Error()] = append(problems, err), true
		switch {
		case previous[err.Error()]:
		case ingest.IsWarning(err):
			f.log.Warn("the rows in a table's Kafka topic might not match those in PostgreSQL; the capture continues, and the "+
				"error gives the cause and the remedies", "table", t.SQLName, "error", err)
		case suspended:
			f.log.Error("a topic is suspended, and the slot retains its changes; nothing is published to the topic until the error "+
				"is corrected", "topic", t.topic, "lsn", f.pos.of(t.topic).LSN, "error", err)
		default:
			f.log.Error("a table cannot be copied", "table", t.SQLName, "topic", t.topic, "error", err)
		}
	}
	f.lastProblems = problems
	f.publishProblems(ctx)
	problems = slices.DeleteFunc(slices.Clone(problems), ingest.IsWarning)
	if working || len(problems) == 0 {
		return nil
	}
	if more := len(problems) - maxJoined; more > 0 {
		problems = append(problems[:maxJoined:maxJoined], fmt.Errorf("the log lists the problems of %d more tables", more))
	}
	return errors.Join(problems...)
}
