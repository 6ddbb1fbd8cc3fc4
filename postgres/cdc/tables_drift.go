package cdc

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// drift is a possible difference between a topic and its tables that no copy can repair. Usually the topic has keys that the tables have
// lost without a DELETE in the log. It is reported until Options.AcceptDrift covers it, and suspends the topic only if it is proven.
//
// The position keeps a drift even if no table has its topic, because a later table would find the old rows there.
type drift struct {
	At       lsn    `json:"at"` // not before the cause
	Cause    string `json:"cause"`
	Truncate bool   `json:"truncate,omitempty"` // the only cause is a TRUNCATE, so it ends if the publication omits that operation
}

// maxVacatedTopics is the number of drifts that the position keeps for topics without a table.
const maxVacatedTopics = 1000

// endOfLog is after every change.
const endOfLog = ^lsn(0)

// parseAcceptance splits an entry of Options.AcceptDrift.
func parseAcceptance(entry string) (topic string, until lsn, err error) {
	topic, text, isLimited := strings.Cut(entry, "@")
	if !isLimited {
		return topic, endOfLog, nil
	}
	until, err = parseLSN(text)
	return topic, until, err
}

func (o *Options) acceptsDrift(topic string, at lsn) bool {
	return slices.ContainsFunc(o.AcceptDrift, func(entry string) bool {
		name, until, _ := parseAcceptance(entry)
		return name == topic && at <= until
	})
}

func (f *tablesFeed) acceptsEveryDrift(topic string) bool {
	return f.options.acceptsDrift(topic, endOfLog)
}

func (d drift) problem(topic string) error {
	return stop("topic %s may differ from its table in a way that no copy repairs, because %s"+remedy.List(
		"map the table to a new topic",
		"if the topic's rows are right or may stay, add %[1]s@%[3]s to Options.AcceptDrift or CDC_ACCEPT_DRIFT",
		"to accept later differences too, add only the topic's name",
	), topic, d.Cause, d.At)
}

// noteDrift records a drift that an inspection has found.
func (f *tablesFeed) noteDrift(topic, format string, args ...any) {
	f.addDrift(topic, drift{At: f.published.readAt, Cause: fmt.Sprintf(format, args...)})
}

// noteLoggedDrift records a drift that a transaction shows. One acceptance covers all transactions up to the last inspection.
func (f *tablesFeed) noteLoggedDrift(txn *transaction, topic, format string, args ...any) {
	if !f.options.acceptsDrift(topic, txn.commit) {
		f.addDrift(topic, drift{At: max(txn.commit, f.published.readAt), Cause: fmt.Sprintf(format, args...)})
	}
	if _, exists := f.pos.Drifts[topic]; exists {
		f.inspectSoon()
	}
}

func (f *tablesFeed) addDrift(topic string, d drift) {
	earlier, exists := f.pos.Drifts[topic]
	if earlier.Cause == d.Cause { // the advice must not change while the operator follows it
		return
	}
	if exists && !earlier.Truncate {
		d.Truncate = false
	}
	if earlier.isProven() && !d.isProven() && !f.options.acceptsDrift(topic, earlier.At) {
		d.Cause = earlier.Cause
	}
	if f.pos.Drifts == nil {
		f.pos.Drifts = map[string]drift{}
	}
	f.pos.Drifts[topic] = d
	f.pos.tablesChanged()
}

// reviewDrifts removes the drifts that are accepted, and makes each other one a problem or a warning of its topic's tables.
func (f *tablesFeed) reviewDrifts() {
	for topic, d := range f.pos.Drifts {
		isOmitted := d.Truncate && !f.published.truncates
		if isOmitted || f.options.acceptsDrift(topic, d.At) {
			f.warnOnce(topic+d.Cause, "a topic may differ from its table; the capture continues, because AcceptDrift accepts the difference or "+
				"the publication omits TRUNCATE", "topic", topic, "cause", d.Cause)
			delete(f.pos.Drifts, topic)
		}
	}
	vacated := maps.Clone(f.pos.Drifts)
	for _, t := range f.tables {
		switch d, exists := f.pos.Drifts[t.topic]; {
		case d.isProven():
			f.holdBack(t, d.problem(t.topic))
		case exists && !t.stillCauses(d):
			f.warn(t, d.problem(t.topic))
		}
		delete(vacated, t.topic)
	}
	oldestFirst := slices.SortedFunc(maps.Keys(vacated), func(a, b string) int { return cmp.Compare(vacated[a].At, vacated[b].At) })
	for _, topic := range oldestFirst[:max(0, len(vacated)-maxVacatedTopics)] {
		delete(f.pos.Drifts, topic)
	}
}

// noteDepartures handles the rows that tables have left behind in their topics since the last inspection.
func (f *tablesFeed) noteDepartures() {
	for oid, state := range f.pos.Tables {
		t := f.tables[oid]
		stays := t != nil && t.topic == state.Topic
		if stays || !f.pos.followsLog(oid) || state.Removed != 0 {
			continue
		}
		f.log.Warn("a PostgreSQL table or partition was removed from the capture, or mapped to another topic; "+
			"its rows stay in the topic that it had",
			"oid", oid, "topic", state.Topic)
		switch {
		case len(f.relatives[oid]) > 0:
			f.noteDrift(state.Topic, routeChanged, oid)
		case state.Root == 0 || f.removesRows(state):
			f.noteDrift(state.Topic, tableLeft, oid)
		case state.isKeyless():
			f.pos.Departed = append(f.pos.Departed, departure{oid, state.Topic})
		}
	}
}

// departure is a partition without a key that has left a topic. That is no drift, because such a topic never loses rows.
type departure struct {
	OID   uint32 `json:"o"`
	Topic string `json:"t"`
}

// noteReturns records a drift for each departed partition that has its topic again, and forgets those that were dropped.
func (f *tablesFeed) noteReturns(ctx context.Context) error {
	if len(f.pos.Departed) == 0 {
		return nil
	}
	var departed, dropped []uint32
	for _, d := range f.pos.Departed {
		departed = append(departed, d.OID)
	}
	const query = "SELECT ARRAY(SELECT o FROM unnest($1::oid[]) o WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = o))"
	if err := f.conn.QueryRow(ctx, query, departed).Scan(&dropped); err != nil {
		return fmt.Errorf("find the partitions that have left their topics: %w", err)
	}
	var remaining []departure
	for _, d := range f.pos.Departed {
		if t := f.tables[d.OID]; t != nil && t.topic == d.Topic {
			f.noteReturn(ctx, t)
		} else if !slices.Contains(dropped, d.OID) {
			remaining = append(remaining, d)
		}
	}
	f.pos.Departed = remaining
	return nil
}

// returnedRowsQuery finds a row of the table %[1]s, with the OID %[2]d, that the topic may have. Only a row that was written after
// the return is certainly new, because a rewrite gives old rows a new xmin too.
//
// The return is no later than the newest catalog row that can have caused it. A later rewrite updates pg_class as well. If no such row is
// newer than the inspection %[3]d, the cause is unknown, and all rows count. The age of a frozen row can be negative.
const returnedRowsQuery = `SELECT true FROM %[1]s WHERE age(xmin) < 0 OR age(xmin) >= (
	SELECT coalesce(min(age(changed)), 0)
	FROM (SELECT %[2]d::oid UNION SELECT pg_partition_ancestors(%[2]d::oid)::oid UNION SELECT relid::oid FROM pg_partition_tree(%[2]d::oid))
		relatives(id),
	LATERAL (SELECT c.xmin FROM pg_class c WHERE c.oid = id
		UNION ALL SELECT r.xmin FROM pg_publication_rel r WHERE r.prrelid = id
		UNION ALL SELECT p.xmin FROM pg_publication p) changes(changed)
	WHERE age(changed) BETWEEN 0 AND age(nullif(%[3]d, 0)::text::xid)) LIMIT 1`

// noteReturn records a drift if a table without a key brings rows back to its topic. If they cannot be read now, it assumes that there
// are some, because repeated records cannot be taken back.
func (f *tablesFeed) noteReturn(ctx context.Context, t *table) {
	if row, err := f.probe(ctx, fmt.Sprintf(returnedRowsQuery, t.ownRows(), t.OID, f.pos.Checked)); err != nil || row != "" {
		f.noteDrift(t.topic, "table %s, which has no key, "+rowsReturned, t.SQLName)
	} else if d := f.pos.Drifts[t.topic]; d.isDeparture(t.OID) {
		// The next inspection could not date the return, so hasReturned must not report it again.
		f.addDrift(t.topic, drift{At: d.At, Cause: fmt.Sprintf(tableWasAway, t.SQLName)})
	}
}

// hasReturned reports whether the drift of a new table's topic began when the same rows left it, under this name or that of a relative.
func (f *tablesFeed) hasReturned(t *table) bool {
	d, exists := f.pos.Drifts[t.topic]
	if !exists || f.options.acceptsDrift(t.topic, d.At) {
		return false
	}
	return slices.ContainsFunc(slices.Concat(t.Lineage, t.Tree), func(oid uint32) bool { return d.isDeparture(oid) || d.isRerouting(oid) })
}

const tableWasAway = "table %s was detached or outside of the publication for a while"

// removesRows reports whether a table's topic is meant to lose the rows that the table loses.
func (f *tablesFeed) removesRows(state *tableState) bool {
	return f.published.deletes && !state.isKeyless()
}
