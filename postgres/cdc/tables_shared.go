package cdc

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
)

// Rows with the same key replace each other in a topic. Tables therefore share one only if their keys are distinct: either the key
// determines the partition, or the user says so.

// checkSharedTopics holds back the new tables whose keys can collide with others in their topic.
func (f *tablesFeed) checkSharedTopics() {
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
		if f.upgrading && slices.ContainsFunc(tables, func(t *table) bool { return f.pos.followsLog(t.OID) }) {
			f.pos.Distinct = append(f.pos.Distinct, topic)
		}
		if len(tables) == 1 {
			continue
		}
		a, b := tables[0], tables[max(i, 1)]
		if slices.Contains(f.pos.Distinct, topic) {
			f.warnOnce(topic, "several tables have had one topic since an earlier version, and their keys are assumed to be distinct",
				"topic", topic, "table", a.SQLName, "other_table", b.SQLName, "error", collisionError(a, b))
			continue
		}
		for _, t := range tables {
			if !f.pos.followsLog(t.OID) {
				f.holdBack(t, collisionError(a, b))
			}
		}
	}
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
