package cdc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Rows with the same key replace each other in a topic. Tables therefore share one only if their keys are distinct: either the key
// determines the partition, or the user says so.

// checkSharedTopics holds back the tables whose keys can collide with others in their topic.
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
	for topic, tables := range byTopic {
		i := slices.IndexFunc(tables, func(t *table) bool { return !t.isDistinctFrom(tables[0]) })
		if i < 0 || slices.Contains(f.options.DistinctKeys, topic) {
			continue
		}
		captured := slices.DeleteFunc(slices.Clone(tables), func(t *table) bool { return !f.pos.followsLog(t.OID) })
		if f.upgrading && len(captured) > 0 {
			f.pos.Distinct = append(f.pos.Distinct, topic)
		}
		if len(tables) == 1 {
			continue
		}
		a, b := tables[0], tables[max(i, 1)]
		if isSampleDue && slices.Contains(f.pos.Distinct, topic) && f.findsCollision(ctx, tables) {
			f.pos.Distinct = slices.DeleteFunc(f.pos.Distinct, func(name string) bool { return name == topic })
			f.addDrift(topic, drift{At: f.published.readAt, Cause: "rows of several tables or partitions have had the same key"})
		}
		if slices.Contains(f.pos.Distinct, topic) {
			f.warnOnce(topic, "several tables have had one topic since an earlier version, and their keys are assumed to be distinct",
				"topic", topic, "table", a.SQLName, "other_table", b.SQLName, "error", collisionError(a, b))
			continue
		}
		isAffected := len(captured) > 1 && slices.ContainsFunc(captured, func(t *table) bool { return !t.isDistinctFrom(captured[0]) })
		for _, t := range tables {
			if isAffected || !f.pos.followsLog(t.OID) {
				f.holdBack(t, collisionError(a, b))
			}
		}
	}
}

// Comparing all keys would lock and read whole tables, so findsCollision takes both ends of the newest tables' indexes.
const (
	sampleInterval = 10 * time.Minute
	sampledTables  = 100
	sampledKeys    = 1000
)

// findsCollision reports whether a sample of the tables' keys has one twice.
func (f *tablesFeed) findsCollision(ctx context.Context, tables []*table) bool {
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
		return false
	}
	found, err := f.probe(ctx, "SELECT count(*) > count(DISTINCT k COLLATE \"C\") FROM ("+strings.Join(samples, " UNION ALL ")+") s(k)")
	if err != nil {
		f.log.Warn("cannot compare the keys of tables that share a topic; retrying later", "topic", tables[0].topic, "error", err)
	}
	return found == "t"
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
