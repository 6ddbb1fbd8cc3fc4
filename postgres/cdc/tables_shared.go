package cdc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Rows with the same key replace each other in a topic. That cannot happen if the key determines the partition, or if the user says so.
// Other tables that share a topic get a warning, and continue unless a sample of their keys has one twice.

// checkSharedTopics applies that rule to each topic.
func (f *tablesFeed) checkSharedTopics(ctx context.Context) {
	isSampleDue := time.Now().After(f.sampleAt)
	if isSampleDue {
		f.sampleAt = time.Now().Add(sampleInterval)
	}
	byTopic := map[string][]*table{}
	for _, t := range f.published.tables {
		if f.tables[t.OID] != nil && !t.isKeyless() {
			byTopic[t.topic] = append(byTopic[t.topic], t)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		tables := byTopic[topic]
		i := slices.IndexFunc(tables, func(t *table) bool { return !t.isDistinctFrom(tables[0]) })
		if i < 0 || len(tables) == 1 || slices.Contains(f.options.DistinctKeys, topic) {
			continue
		}
		problem := collisionError(tables[0], tables[max(i, 1)])
		if f.compareSharedKeys(ctx, tables, problem, isSampleDue) {
			f.warn(tables[0], problem)
		}
	}
}

// compareSharedKeys reports whether all tables of a topic can continue. A collision among those that have records suspends the topic.
// New tables are compared before their copy, and only wait.
func (f *tablesFeed) compareSharedKeys(ctx context.Context, tables []*table, problem error, isSampleDue bool) bool {
	topic := tables[0].topic
	var captured, added []*table
	for _, t := range tables {
		if f.pos.followsLog(t.OID) {
			captured = append(captured, t)
		} else {
			added = append(added, t)
		}
	}
	if isSampleDue || f.pos.isSuspended(topic) {
		if found, _ := f.findsCollision(ctx, captured); found {
			f.noteDrift(topic, keysCollided)
			for _, t := range tables {
				f.holdBack(t, problem)
			}
			return false
		}
	}
	if len(added) == 0 {
		return true
	}
	switch found, err := f.findsCollision(ctx, slices.Concat(captured, added)); {
	case err != nil:
		problem = fmt.Errorf("compare the keys of the tables of topic %s: %w", topic, err)
	case !found:
		return true
	}
	for _, t := range added {
		f.holdBack(t, problem)
	}
	return false
}

// Comparing all keys would lock and read whole tables, so findsCollision takes both ends of the newest tables' indexes.
const (
	sampleInterval = 10 * time.Minute
	sampledTables  = 100
	sampledKeys    = 1000
)

// findsCollision reports whether a sample of the tables' keys has one twice.
func (f *tablesFeed) findsCollision(ctx context.Context, tables []*table) (bool, error) {
	var samples []string
	for _, t := range tables[max(0, len(tables)-sampledTables):] {
		if t.Filter != "" || t.RowSecurity || !t.isReadable() {
			continue
		}
		var columns []string
		for _, k := range t.key.Columns {
			columns = append(columns, k.cast(quoteIdentifier(k.Name)))
		}
		samples = append(samples, fmt.Sprintf("((SELECT ROW(%s)::text FROM %s ORDER BY %[1]s LIMIT %[3]d) UNION "+
			"(SELECT ROW(%[1]s)::text FROM %[2]s ORDER BY %[4]s DESC LIMIT %[3]d))",
			strings.Join(columns, ", "), t.ownRows(), sampledKeys, strings.Join(columns, " DESC, ")))
	}
	if len(samples) < 2 {
		return false, nil
	}
	found, err := f.probe(ctx, "SELECT count(*) > count(DISTINCT k COLLATE \"C\") FROM ("+strings.Join(samples, " UNION ALL ")+") s(k)")
	if err != nil {
		f.log.Warn("cannot compare the keys of tables that share a topic, to check that their rows do not overwrite each other; "+
			"retrying later", "topic", tables[0].topic, "error", err)
	}
	return found == "t", err
}

// top returns the OID of the table's highest ancestor, or its own.
func (t *table) top() uint32 { return t.Lineage[len(t.Lineage)-1] }

// isDistinctFrom reports whether two tables are partitions of one table with one key, which determines t.
func (t *table) isDistinctFrom(other *table) bool {
	key := t.key.names()
	isOutsideKey := func(name string) bool { return !slices.Contains(key, name) }
	return t.top() == other.top() && slices.Equal(key, other.key.names()) && !slices.ContainsFunc(t.Routing, isOutsideKey)
}

func collisionError(a, b *table) error {
	separate := "map each table to its own topic"
	if a.top() == b.top() {
		separate = "give all partitions the same key, which includes the columns of the partition key"
	}
	return stop("rows of %s and %s can have the same key, and would replace each other in topic %s%s", a.SQLName, b.SQLName, a.topic,
		remedy.List(separate, "if no key occurs twice, add "+a.topic+" to Options.DistinctKeys or CDC_DISTINCT_KEYS"))
}
