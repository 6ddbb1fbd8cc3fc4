package main

import "path"

// A difference is one that Weir's documentation declares.
type difference struct {
	topologies []string // patterns
	profile    string   // of the inputs, all if empty
	kind       string   // as in kinds, or "CONTENT", or "*" for all
	section    string   // where: a page of docs, and a heading
}

const (
	everywhere   = "semantics.md: What holds everywhere"
	updates      = "semantics.md: Updates of tables"
	windowed     = "semantics.md: Windows and sessions"
	processes    = "semantics.md: Process"
	deduplicated = "semantics.md: Deduplicate"
	sliding      = "semantics.md: Sliding windows"
	newest       = "semantics.md: Newest"
	windowTabled = "semantics-tables.md: Tables of windows"
	groups       = "semantics-tables.md: GroupBy, Count, Reduce and Aggregate"
	filters      = "semantics-tables.md: Filter and Map"
	tableJoins   = "semantics-tables.md: Join, LeftJoin and OuterJoin of tables"
	joined       = "semantics-joins.md: Stream-stream joins"
	foreign      = "semantics-joins.md: Foreign-key joins of tables"
	cogrouped    = "semantics-aggregates.md: Cogroup"
	asOf         = "semantics-joins.md: As-of joins"
)

var declared = []difference{
	{[]string{"table*", "*table", "reduce*", "foreign-key*", "count-group-count"}, "", "same", updates},
	{[]string{"table*", "foreign-key*", "count-group-count"}, "", "last", updates},
	{[]string{"sessions*"}, "", "same", windowed},
	{[]string{"sessions*"}, "", "last", windowed},
	{[]string{"table*group*", "count-group-count"}, "", "empty", groups},
	{[]string{"table*group*", "count-group-count"}, "", "time", groups}, // a group that comes back knows no older time
	{[]string{"*-suppress", "*-emit-on-close", "window-re-key*", "*-key-bytes"}, "", "time", windowed},
	{[]string{"sessions*", "session-key-bytes"}, "late", "*", windowed},
	{[]string{"sessions*", "session-key-bytes"}, "", "order", everywhere},
	// Event time goes by the source, and not by what gets to an operator.
	{[]string{"filter-tumbling-suppress"}, "", "step", everywhere},
	{[]string{"filter-tumbling-suppress"}, "late", "*", everywhere},
	// Here, a record without value moves event time, too.
	{[]string{"hopping-no-grace*", "tumbling-no-grace*"}, "nulls", "fewer", everywhere},
	// A row that stays what it was is not told, nor is its time.
	{[]string{"table-re-key*"}, "", "time", updates},
	{[]string{"table-*join*", "table-table*"}, "", "time", tableJoins},
	{[]string{"foreign-key*"}, "", "time", foreign},
	{[]string{"left-join*", "outer-join*"}, "", "order", joined},
	// A record alone leaves when its wait is over; later there, depending on which side comes next.
	{[]string{"left-join*", "outer-join*"}, "", "step", joined},
	{[]string{"join*", "self-join"}, "late", "*", joined}, // late records meet there what the store still has
	// Pairs are lost there whose window and grace are open: the store keeps before + after + grace, and before is negative.
	{[]string{"join-apart"}, "", "*", joined},
	{[]string{"left-join*", "outer-join"}, "late", "*", joined}, // and leave alone at once
	{[]string{"window-re-key-window"}, "", "more", everywhere},  // as above: the last windows never close there
	{[]string{"window-re-key-count"}, "", "last", updates},
	{[]string{"window-re-key-count"}, "", "order", everywhere},
	{[]string{"join-then-window"}, "", "time", windowed},
	{[]string{"join-then-window"}, "late", "*", joined},
	{[]string{"join-then-window"}, "", "step", joined}, // a join holds event time back by its grace
	{[]string{"enrich-then-sessions"}, "", "step", everywhere},
	{[]string{"enrich-then-sessions"}, "late", "*", windowed},
	{[]string{"enrich-then-window"}, "", "step", everywhere},
	{[]string{"enrich-then-window"}, "", "time", windowed},
	{[]string{"enrich-then-window"}, "late", "*", everywhere},
	{[]string{"join-then-count"}, "", "last", updates},
	{[]string{"join-then-count"}, "", "order", everywhere},
	{[]string{"cogroup*"}, "late", "*", cogrouped}, // there, windows close for each input by its own records
	{[]string{"program-busy"}, "", "time", windowed},
	{[]string{"process-timer"}, "", "step", processes}, // a timer whose time has passed rings at once, and there when time moves
	{[]string{"process-timer"}, "", "order", processes},
	{[]string{"process-timer"}, "late", "*", processes},
	{[]string{"deduplicate"}, "late", "*", deduplicated},
	{[]string{"sliding*"}, "late", "*", sliding},
	{[]string{"sliding"}, "", "last", sliding},
	{[]string{"sliding"}, "", "same", sliding},
	{[]string{"sliding"}, "", "order", everywhere},
	{[]string{"sliding"}, "", "time", sliding},
	// There, a row that changes twice in one step keeps the result that it had: the answer to the first change is dropped.
	{[]string{"table-join-foreign"}, "", "*", foreign},
	{[]string{"table-newest"}, "", "fewer", newest}, // older rows are in its updates there
	{[]string{"tumbling-suppress-reduce"}, "", "last", updates},
	{[]string{"tumbling-suppress-reduce"}, "", "time", windowed},
	{[]string{"tumbling-suppress-reduce"}, "", "order", everywhere},
	// Windows close sooner here, and their results meet the table as it is then.
	{[]string{"tumbling-suppress-table"}, "", "*", windowed},
	{[]string{"word-count"}, "", "last", updates},
	{[]string{"window-table-*"}, "", "same", updates},
	{[]string{"window-table-*"}, "", "last", updates},
	{[]string{"window-table-filter"}, "", "time", filters},
	{[]string{"window-table-join", "window-table-group"}, "late", "*", windowTabled},
	// Both tables change with one record. There, neither then finds the other's row, and the joined one stays.
	{[]string{"table-copy-join", "table-join-join"}, "", "*", tableJoins},
	{[]string{"count-filter"}, "", "time", filters},
	{[]string{"*-suppress-time"}, "", "between", updates}, // the first update of a key leaves at once
	{[]string{"*-suppress-time"}, "", "more", updates},
	{[]string{"foreign-key-count"}, "", "empty", groups},
	// Without grace each record that is out of order may be late.
	{[]string{"join-no-grace", "left-join-no-grace", "outer-join-no-grace"}, "", "*", joined},
	{[]string{"sessions-no-grace*"}, "", "*", windowed},
	{[]string{"group-by-sessions*"}, "late", "*", windowed},
	{[]string{"stream-versioned*"}, "late", "*", asOf},
	{[]string{"stream-versioned*"}, "", "step", asOf}, // there a record waits for the next of the stream, whatever the table's time
	{[]string{"stream-versioned*"}, "", "order", asOf},
}

// These are sent no records without key, or without value, since Weir declares that it does something else with them.
var (
	keyed = map[string]bool{ // dropped here; a result with null there
		"left-join": true, "left-join-after-only": true, "left-join-no-grace": true, "outer-join": true,
		"outer-join-no-grace": true, "stream-table-left": true, "stream-versioned-left": true,
		"process-schedule": true, // a key that is null is empty here
	}
	valued = map[string]bool{ // a tombstone goes both ways here, and the way that the predicate says there
		"branch": true, "branch-merge": true, "branch-three": true,
	}
)

// where says where a difference is declared, or returns "".
func where(topology, profile, kind string) string {
	for _, d := range declared {
		if d.kind != kind && d.kind != "*" || d.profile != "" && d.profile != profile {
			continue
		}
		for _, p := range d.topologies {
			if ok, _ := path.Match(p, topology); ok {
				return d.section
			}
		}
	}
	return ""
}
