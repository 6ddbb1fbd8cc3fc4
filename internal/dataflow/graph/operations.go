package graph

import (
	"maps"
	"slices"
)

// An Operation is a kind of operator, such as "map" or "count". This file defines all of them, each with its Properties.
//
// No other code may ask which operation a node has, because a list of cases is silently wrong for each operation that it lacks. If no
// property answers a question, add one: define then requires an answer for every operation.
type Operation struct {
	// Name is stored in generated operator names, fingerprints, stamps and dead letters, so it must not change.
	Name string

	declared Properties // before options apply; see With
}

// String returns the name.
func (op *Operation) String() string { return op.Name }

// Sources and sinks.
var (
	OpSource            = define("source", OneTopic, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpPattern           = define("pattern", TopicPattern, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpRepartitionSource = define("repartition-source", OneTopic, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpRepartition       = define("repartition", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Reads, Relays)
	OpSink              = define("sink", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Reads, Publishes)
	OpRoute             = define("route", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Publishes)
	OpInto              = define("into", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Reads, Publishes)
)

// Operators that the planner adds: for editable tables, and in the side run of a backfill.
var (
	opEdits     = define("edits", TableEdits, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	opConflicts = define("edit-conflicts", TableEdits, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	opCopy      = define("copy", OneTopic, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	opOmitted   = define("omitted", NoInput, AtMostOne, NoState, Untimed, Drops, NoCalls, Keeps, Commutes)
)

// Operators on single records.
var (
	OpOnError    = define("on-error", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpPeek       = define("peek", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpMap        = define("map", OneStream, OneEach, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpSetHeaders = define("set-headers", OneStream, OneEach, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpDeleteWhen = define("delete-when", OneStream, OneEach, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpFilter     = define("filter", OneStream, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpOfType     = define("of-type", OneStream, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpTryMap     = define("try-map", OneStream, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpMapAsync   = define("map-async", OneStream, AtMostOne, NoState, Untimed, Forwards, AsyncCalls, Keeps, Relays)
	OpMapDurable = define("map-durable", OneStream, AtMostOne, Buffer, Untimed, Forwards, DurableCalls, Keeps, Relays)
	OpSelectKey  = define("select-key", OneStream, Rekeyed, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpFlatMap    = define("flat-map", OneStream, Several, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpMerge      = define("merge", Streams, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpSplit      = define("split", OneStream, OneBranch, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpTaken      = define("taken", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpRest       = define("rest", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
)

// OpCombine folds records without a store.
var OpCombine = define("combine", OneStream, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)

// Operators against duplicate and out-of-order records, with their branches.
var (
	OpDeduplicate   = define("deduplicate", OneStream, AtMostOne, Guard, Judges, Forwards, NoCalls, Keeps, Depends)
	OpNewest        = define("newest", OneStream, AtMostOne, Guard, Judges, Forwards, NoCalls, Keeps, Depends)
	OpLatestVersion = define("latest-version", OneStream, OneBranch, Guard, Untimed, Forwards, NoCalls, Keeps, Depends)
	OpNewer         = define("newer", Accepted, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpStale         = define("stale", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpSortByTime    = define("sort-by-time", OneStream, Sorted, Buffer, Fires, Forwards, NoCalls, Keeps, Relays)
	OpSorted        = define("sorted", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
)

// Processors.
var (
	OpProcess     = define("process", OneStream, Computed, UserState, Exposes, Delegates, NoCalls, Keeps, Depends)
	OpSide        = define("side", OneStream, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpSharedStore = define("store", NoInput, Computed, UserState, Exposes, Drops, NoCalls, Keeps, Depends)
)

// Aggregations of streams, with or without windows.
var (
	OpCogroup   = define("cogroup", Streams, OneEach, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpCount     = define("count", OneStream, Computed, Aggregate, Untimed, Drops, NoCalls, Unread, Commutes)
	OpReduce    = define("reduce", OneStream, Computed, Aggregate, Untimed, Drops, NoCalls, Keeps, Depends)
	OpAggregate = define("aggregate", OneStream, Computed, Aggregate, Untimed, Drops, NoCalls, Keeps, Depends)
	OpFinal     = define("final", OneTable, Finals, NoState, Untimed, Drops, NoCalls, Keeps, Commutes)
	OpLate      = define("late", LateRecords, Itself, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	OpLateOf    = define("late-of", OneStream, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpByWindow  = define("by-window", OneTable, Rekeyed, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpKeepRows  = define("keep-rows", OneTable, Itself, DerivedRows, Judges, Applies, NoCalls, Keeps, Commutes)
)

// Joins of streams.
var (
	OpJoin           = define("join", Streams, Computed, Buffer, Judges, Drops, NoCalls, Keeps, Relays)
	OpLeftJoin       = define("left-join", Streams, Computed, Buffer, Fires, Drops, NoCalls, Keeps, Relays)
	OpOuterJoin      = define("outer-join", Streams, Computed, Buffer, Fires, Drops, NoCalls, Keeps, Relays)
	OpJoinAsOf       = define("join-as-of", Lookup, Computed, Buffer, Fires, Drops, NoCalls, Keeps, Depends)
	OpLeftJoinAsOf   = define("left-join-as-of", Lookup, Computed, Buffer, Fires, Drops, NoCalls, Keeps, Depends)
	OpJoinTable      = define("join-table", Lookup, AtMostOne, NoState, Untimed, Drops, NoCalls, Keeps, Depends)
	OpLeftJoinTable  = define("left-join-table", Lookup, AtMostOne, NoState, Untimed, Drops, NoCalls, Keeps, Depends)
	OpJoinGlobal     = define("join-global", OneStream, AtMostOne, NoState, Untimed, Drops, NoCalls, Keeps, Relays)
	OpLeftJoinGlobal = define("left-join-global", OneStream, AtMostOne, NoState, Untimed, Drops, NoCalls, Keeps, Relays)
)

// Tables.
var (
	OpTable            = define("table", OneTopic, Computed, LatestRows, Untimed, Applies, NoCalls, Keeps, Commutes)
	OpGlobalTable      = define("global-table", OneTopic, Computed, LatestRows, Untimed, Applies, NoCalls, Keeps, Commutes)
	OpToTable          = define("to-table", OneStream, Computed, LatestRows, Untimed, Applies, NoCalls, Keeps, Depends)
	OpToVersionedTable = define("to-versioned-table", OneStream, Computed, Versions, Judges, Applies, NoCalls, Keeps, Depends)
	OpUpdates          = define("updates", OneTable, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	OpChanges          = define("changes", OneTable, EachChange, NoState, Untimed, Forwards, NoCalls, Keeps, Depends)
	OpFilterTable      = define("filter-table", OneTable, AtMostOne, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpMapTable         = define("map-table", OneTable, OneEach, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpJoinTables       = define("join-tables", BothTables, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	OpLeftJoinTables   = define("left-join-tables", LeftTable, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	OpOuterJoinTables  = define("outer-join-tables", AnyTable, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Commutes)
	OpRegroup          = define("regroup", OneTable, Computed, NoState, Untimed, Forwards, NoCalls, Keeps, Relays)
	OpCountTable       = define("count-table", OneTable, Computed, Aggregate, Untimed, Applies, NoCalls, Reads, Commutes)
	OpReduceTable      = define("reduce-table", OneTable, Computed, Aggregate, Untimed, Applies, NoCalls, Keeps, Depends)
	OpAggregateTable   = define("aggregate-table", OneTable, Computed, Aggregate, Untimed, Applies, NoCalls, Keeps, Depends)
)

// Operators that consist of several stores.
var (
	OpTop             = defineRanking("top", true)
	OpBottom          = defineRanking("bottom", false)
	OpJoinForeign     = defineForeignJoin("join-foreign")
	OpLeftJoinForeign = defineForeignJoin("left-join-foreign")
)

// RankingOps holds the operations of the stores of Top or Bottom; see Ranking.
type RankingOps struct {
	Rows, Result *Operation
	Descending   bool
}

func defineRanking(name string, descending bool) RankingOps {
	return RankingOps{
		Rows:       define(name+RankedRowsSuffix, OneTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
		Result:     define(name, OneTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
		Descending: descending,
	}
}

// ForeignJoinOps holds the operations of the stores of a foreign-key join.
type ForeignJoinOps struct{ Sent, Subscribers, Seen, Result *Operation }

func defineForeignJoin(name string) ForeignJoinOps {
	return ForeignJoinOps{
		Sent:        define(name, OneTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
		Subscribers: define(name+"-subscribers", LeftTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
		Seen:        define(name+"-seen", OneTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
		Result:      define(name+"-result", AnyTable, Computed, DerivedRows, Untimed, Applies, NoCalls, Keeps, Commutes),
	}
}

var operations = map[string]*Operation{}

func define(
	name string, in InputKind, out OutputKind, s StateKind, w WatermarkUse, t TombstoneUse, c CallKind, v ValueUse, o OrderUse,
) *Operation {
	op := &Operation{name, Properties{in, out, s, w, t, c, v, o}}
	operations[name] = op
	return op
}

// Operations returns all operations, in no particular order.
func Operations() []*Operation { return slices.Collect(maps.Values(operations)) }
