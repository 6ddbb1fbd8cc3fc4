package cdc

import (
	"regexp"
	"slices"
	"strconv"
	"time"
)

// hidingPairs are the documented sequences in which a second statement replaces the catalog rows that show a drift.
var hidingPairs = []struct{ drift, hides *regexp.Regexp }{
	{
		regexp.MustCompile(`^ALTER TABLE (\w+) SET UNLOGGED|TRUNCATE (p\d+)$`),
		regexp.MustCompile(`^ALTER TABLE (\w+) (?:ALTER \w+ TYPE|ADD .*(?:DEFAULT|STORED))`),
	},
}

// evidence finds the tables for which both statements of such a pair have run between two inspections.
type evidence struct {
	*pipeline
	drifted   map[pairedTable]time.Time
	inspected time.Time       // the start of the last inspection whose position was committed
	lost      map[string]bool // by OID
}

type pairedTable struct {
	pair int
	oid  string
}

func newEvidence(p *pipeline) *evidence {
	return &evidence{pipeline: p, drifted: map[pairedTable]time.Time{}, lost: map[string]bool{}}
}

// note records a transaction that has committed.
func (e *evidence) note(sql string) {
	for i, pair := range hidingPairs {
		for _, oid := range e.tablesOf(pair.hides, sql) {
			e.lost[oid] = e.lost[oid] || e.drifted[pairedTable{i, oid}].After(e.inspected)
		}
		for _, oid := range e.tablesOf(pair.drift, sql) {
			e.drifted[pairedTable{i, oid}] = time.Now()
		}
	}
}

// tablesOf returns the OIDs of the table that a pattern finds, and of its partitions.
func (e *evidence) tablesOf(pattern *regexp.Regexp, sql string) []string {
	match := pattern.FindStringSubmatch(sql)
	if match == nil {
		return nil
	}
	const query = "SELECT relid::oid::text FROM pg_partition_tree($1::text::regclass) UNION SELECT $1::text::regclass::oid::text"
	return e.query(query, slices.Max(match[1:])) // the other group is empty
}

func (e *evidence) noteInspection() {
	if len(e.problems) == 0 { // a table with a problem is compared later
		e.inspected = e.source.session.inspectedAt
	}
}

func (e *evidence) isLost(topic string) bool {
	isLost := func(oid uint32) bool { return e.lost[strconv.Itoa(int(oid))] }
	for _, t := range e.source.session.feed.(*tablesFeed).tables {
		if t.topic == topic && slices.ContainsFunc(t.Tree, isLost) {
			return true
		}
	}
	return false
}
