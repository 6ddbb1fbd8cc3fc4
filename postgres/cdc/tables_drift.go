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
// lost without a DELETE in the log. The topic gets no records until Options.AcceptDrift covers the drift.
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
	if f.pos.Drifts == nil {
		f.pos.Drifts = map[string]drift{}
	}
	f.pos.Drifts[topic] = d
	f.pos.tablesChanged()
}

// reviewDrifts removes the drifts that are accepted, and makes each other one the problem of its topic's tables.
func (f *tablesFeed) reviewDrifts() {
	for topic, d := range f.pos.Drifts {
		isOmitted := d.Truncate && !f.published.truncates
		if isOmitted || f.options.acceptsDrift(topic, d.At) {
			f.warnOnce(topic+d.Cause, "a topic may differ from its table, which was accepted", "topic", topic, "cause", d.Cause)
			delete(f.pos.Drifts, topic)
		}
	}
	vacated := maps.Clone(f.pos.Drifts)
	for _, t := range f.tables {
		if d, exists := f.pos.Drifts[t.topic]; exists {
			f.holdBack(t, d.problem(t.topic))
			delete(vacated, t.topic)
		}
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
		f.log.Warn("a table or partition has left its topic; its rows stay in the topic", "oid", oid, "topic", state.Topic)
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
			f.noteDrift(d.Topic, "partition %s, which has no key, has returned, and a copy would repeat its rows", t.SQLName)
		} else if !slices.Contains(dropped, d.OID) {
			remaining = append(remaining, d)
		}
	}
	f.pos.Departed = remaining
	return nil
}

const tableLeft = "it keeps any rows of the table or partition with OID %d, which was dropped, detached, unpublished or given another topic"

// removesRows reports whether a table's topic is meant to lose the rows that the table loses.
func (f *tablesFeed) removesRows(state *tableState) bool {
	return f.published.deletes && !state.isKeyless()
}
