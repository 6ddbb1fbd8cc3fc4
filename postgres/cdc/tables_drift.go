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

// drift is a possible difference between a topic and its tables that a copy alone does not remove. Usually the topic has keys that the
// tables have lost without a DELETE in the log. It is repaired if possible; see tables_repair.go. Otherwise it is reported until
// Options.AcceptDrift covers it, and suspends the topic only if it is proven.
//
// The position keeps a drift even if no table has its topic, because a later table would find the old rows there.
type drift struct {
	At       lsn    `json:"at"` // not before the cause
	Cause    string `json:"cause"`
	Truncate bool   `json:"truncate,omitempty"` // the only cause is a TRUNCATE, so it ends if the publication omits that operation

	// Repairable is false for a drift from a version without repairs, whose user may be relying on the rows that the topic has kept.
	Repairable bool        `json:"repairable,omitempty"`
	Mark       *repairMark `json:"mark,omitempty"`  // nil until the copies of the repair have begun
	Again      bool        `json:"again,omitempty"` // there has been another cause since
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

// hasAcceptance reports whether Options.AcceptDrift has any entry for a topic.
func (o *Options) hasAcceptance(topic string) bool { return o.acceptsDrift(topic, 0) }

// keepsRows reports whether a topic is meant to keep some rows that its tables have lost. A repair would delete them along with the others.
func (f *tablesFeed) keepsRows(topic string) bool {
	return f.options.hasAcceptance(topic) || !f.published.deletes || !f.published.truncates || f.hasKeylessTable(topic)
}

func (f *tablesFeed) hasKeylessTable(topic string) bool {
	return len(f.options.Keyless) > 0 && slices.ContainsFunc(f.published.tables, func(t *table) bool {
		return t.topic == topic && t.isKeyless() && slices.Contains(f.options.Keyless, t.Name)
	})
}

// driftError describes a drift that is not repaired.
func (f *tablesFeed) driftError(t *table, d drift) error {
	const deletion = "to delete the rows that the table has lost, "
	exact := "map the table to a new topic"
	switch {
	case f.hasKeylessTable(t.topic):
	case f.options.hasAcceptance(t.topic):
		exact = deletion + "remove the topic's entries from Options.AcceptDrift or CDC_ACCEPT_DRIFT"
	default: // see comparePublication
		exact = deletion + "run ALTER PUBLICATION " + quoteIdentifier(f.publication) + " SET (publish = 'insert, update, delete, truncate');"
	}
	return stop("topic %s may differ from its table, because %s%s", t.topic, d.Cause, remedy.List(
		exact,
		fmt.Sprintf("if the topic's rows are right or may stay, add %s@%s to Options.AcceptDrift or CDC_ACCEPT_DRIFT", t.topic, d.At),
		"to accept later differences too, add only the topic's name",
	))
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
	if earlier.Cause == d.Cause && f.keepsRows(topic) { // the advice must not change while the operator follows it
		return
	}
	if exists && !earlier.Truncate {
		d.Truncate = false
	}
	if earlier.isProven() && !d.isProven() && !f.options.acceptsDrift(topic, earlier.At) {
		d.Cause = earlier.Cause
	}
	d.Repairable, d.Mark, d.Again = true, earlier.Mark, earlier.Mark != nil
	f.pos.setDrift(topic, d)
}

// comparePublication handles a change of the publication's options that leaves all operations published. That is how a user asks for the
// repair of a drift that has only been reported. The publication may also have omitted changes until then, which a program may have wanted,
// but not a SQL job.
func (f *tablesFeed) comparePublication() {
	p := &f.published
	isAltered := f.pos.Publication != 0 && f.pos.Publication != p.version
	isComplete := p.inserts && p.updates && p.deletes && p.truncates
	if f.pos.Publication = p.version; !isAltered || !isComplete {
		return
	}
	for _, t := range f.tables {
		d, exists := f.pos.Drifts[t.topic]
		if f.host != nil && f.isInTopic(t) {
			f.noteDrift(t.topic, "the publication was altered, and may have omitted changes")
		} else if exists && !d.Repairable {
			f.addDrift(t.topic, d)
		}
	}
}

// reviewDrifts removes the drifts that are accepted, and returns the tables of those that are to be repaired, by topic. Each other drift
// becomes a problem or a warning of its topic's tables.
func (f *tablesFeed) reviewDrifts() (repairs map[string][]*table) {
	for topic, d := range f.pos.Drifts {
		isOmitted := d.Truncate && !f.published.truncates
		if isOmitted || f.options.acceptsDrift(topic, d.At) {
			f.warnOnce(topic+d.Cause, "a topic may differ from its table; the capture continues, because AcceptDrift accepts the difference or "+
				"the publication omits TRUNCATE", "topic", topic, "cause", d.Cause)
			delete(f.pos.Drifts, topic)
		}
	}
	vacated := maps.Clone(f.pos.Drifts)
	repairs = map[string][]*table{}
	for _, t := range f.published.tables {
		if _, exists := f.pos.Drifts[t.topic]; exists && f.tables[t.OID] != nil {
			repairs[t.topic] = append(repairs[t.topic], t)
			delete(vacated, t.topic)
		}
	}
	maps.DeleteFunc(repairs, func(topic string, tables []*table) bool { return !f.reviewDrift(topic, tables) })
	oldestFirst := slices.SortedFunc(maps.Keys(vacated), func(a, b string) int { return cmp.Compare(vacated[a].At, vacated[b].At) })
	for _, topic := range oldestFirst[:max(0, len(vacated)-maxVacatedTopics)] {
		delete(f.pos.Drifts, topic)
	}
	return repairs
}

// reviewDrift reports whether the drift of a topic can be repaired now.
func (f *tablesFeed) reviewDrift(topic string, tables []*table) bool {
	d := f.pos.Drifts[topic]
	if d.Repairable && !f.keepsRows(topic) {
		return !slices.ContainsFunc(tables, func(t *table) bool { return t.stillCauses(d) })
	}
	for _, t := range tables {
		if d.isProven() {
			f.holdBack(t, f.driftError(t, d))
		} else if !t.stillCauses(d) {
			f.warn(t, f.driftError(t, d))
		}
	}
	return false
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
			"its rows stay in the topic that it had, unless another table has that topic",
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
