package dev

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
)

// tableTime is the timestamp of rows that precede every record.
var tableTime = time.UnixMilli(0)

// dateTables chooses the timestamps of table files that have no time column. With the time of the load, their rows would follow all
// older records, and every lookup would miss. A table that is only looked up gets the earliest time. For any other, a guess
// would hold back the watermark or expire the rows, so the user gets a warning.
func (s *session) dateTables(top *describe.Topology, specs []fileimport.Spec) {
	for i, spec := range specs {
		topic, _ := top.Topic(spec.Topic)
		switch isLookedUp, isTimeless := lookupsOf(top, spec.Topic); {
		case spec.Time != "", topic.Takes != nil && topic.Takes.Columns != nil && topic.Takes.Columns.Time != "":
		case isTimeless:
			specs[i].DefaultTime = tableTime
		case isLookedUp:
			fmt.Fprintf(s.errOut, "%s: the rows of table %s get the time of the load, so the lookups of older records will miss them; "+
				"name a time column with ?time=\n", spec.File, spec.Topic)
		}
	}
}

// lookupsOf reports whether a topic is read into a table beside a lookup, and whether the age of its rows matters to nothing else.
func lookupsOf(top *describe.Topology, topic string) (isLookedUp, isTimeless bool) {
	isTimeless = top.HasInput(topic)
	carriers := []string{topic} // the topic, and the repartition topics that its records reach
	for i := 0; i < len(carriers); i++ {
		for _, sub := range top.Subs {
			looksUp := slices.ContainsFunc(sub.Operators, func(o describe.Operator) bool { return o.LooksUp })
			for _, o := range operatorsFedBy(top, sub, carriers[i]) {
				if o.Kind == "repartition-sink" && !slices.Contains(carriers, o.Topic) {
					carriers = append(carriers, o.Topic)
				}
				// Behind a repartition topic, rows and lookups arrive in no fixed order, so a time column would not help.
				isLookedUp = isLookedUp || i == 0 && looksUp && o.Properties.State == graph.LatestRows
				isTimeless = isTimeless && (o.Kind != "source" || o.IsLookupOnly()) && (o.Store == nil || o.Store.TTL == 0)
			}
		}
	}
	return isLookedUp, isTimeless
}

// operatorsFedBy returns the operators of sub that receive the records of a topic, up to the lookups.
func operatorsFedBy(top *describe.Topology, sub describe.Sub, topic string) []describe.Operator {
	fed := slices.DeleteFunc(sub.Readers(), func(o describe.Operator) bool { return !top.Reads(o, topic) })
	for _, o := range sub.Operators {
		if !o.LooksUp && slices.ContainsFunc(fed, func(parent describe.Operator) bool { return slices.Contains(o.Parents, parent.ID) }) {
			fed = append(fed, o)
		}
	}
	return fed
}
