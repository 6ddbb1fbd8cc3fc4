package graph

import (
	"github.com/weirstream/weir/internal/data/joindef"
)

// Properties say what an operator does. The planner, the inventory and the tools decide by them, never by the name of an operation.
//
// The zero value of each field is invalid. The strings are part of the job description, so they must not change.
type Properties struct {
	Input      InputKind    `json:"input"`
	Output     OutputKind   `json:"output"`
	State      StateKind    `json:"state"`
	Watermark  WatermarkUse `json:"watermark"`
	Tombstones TombstoneUse `json:"tombstones"`
	Calls      CallKind     `json:"calls"`
	Values     ValueUse     `json:"values"`
	Order      OrderUse     `json:"order"`
}

// An InputKind says what an operator receives.
type InputKind string

// The kinds of input.
const (
	NoInput      InputKind = "none"        // a store that other operators write
	OneTopic     InputKind = "topic"       // all records of a topic
	TopicPattern InputKind = "pattern"     // the records of topics that come and go
	TableEdits   InputKind = "edits"       // the edits of a table, through topics that the engine creates
	OneStream    InputKind = "stream"      // the records of its parent
	Streams      InputKind = "streams"     // the records of several parents
	Lookup       InputKind = "lookup"      // the records of its first parent; it only looks up the second
	Accepted     InputKind = "accepted"    // the records that its parent, a guard with two branches, has accepted
	LateRecords  InputKind = "late"        // the records that a store has rejected as late
	OneTable     InputKind = "table"       // the changes of a table
	BothTables   InputKind = "both-tables" // the changes of two tables; a result needs a row in both
	LeftTable    InputKind = "left-table"  // likewise; a result needs a row in the first
	AnyTable     InputKind = "any-table"   // likewise; a result needs a row in either
)

// An OutputKind says what an operator emits for its input. It disregards records that fail, or that lack a key which the operator needs.
type OutputKind string

// The kinds of output.
const (
	Itself     OutputKind = "itself"      // each record, unchanged
	OneEach    OutputKind = "one"         // one record per record, with the same key
	AtMostOne  OutputKind = "at-most-one" // like OneEach, but only for some records
	Rekeyed    OutputKind = "rekeyed"     // like AtMostOne, with another key
	Several    OutputKind = "several"     // any number of records per record
	OneBranch  OutputKind = "one-branch"  // each value unchanged, on one of two branches
	Sorted     OutputKind = "sorted"      // each record unchanged, but in another order and without its origin
	Computed   OutputKind = "computed"    // results that are computed from state
	Finals     OutputKind = "finals"      // one result per key and window
	EachChange OutputKind = "each-change" // one record per change of a table, whenever commits happen
)

// A StateKind says what an operator stores.
type StateKind string

// The kinds of state.
const (
	NoState     StateKind = "none"
	Guard       StateKind = "guard"        // only what decides whether a record passes
	LatestRows  StateKind = "latest-rows"  // the last record of each key
	Versions    StateKind = "versions"     // the recent records of each key, by time
	Aggregate   StateKind = "aggregate"    // a fold per key, or per key and window
	DerivedRows StateKind = "derived-rows" // copies of the rows of other tables, and what it takes to maintain them
	Buffer      StateKind = "buffer"       // records that wait for a match, a time or a call
	UserState   StateKind = "user"         // the state variables of processors
)

// A WatermarkUse says how an operator depends on the watermark.
type WatermarkUse string

// The uses of the watermark.
const (
	Untimed WatermarkUse = "ignores" // it gives the same output with any watermark, or with none
	Exposes WatermarkUse = "exposes" // user code can read it
	Expires WatermarkUse = "expires" // it deletes rows, but a record is applied in the same way whatever the watermark
	Judges  WatermarkUse = "judges"  // it decides whether a record is late, or which rows the record finds
	Fires   WatermarkUse = "fires"   // it makes the operator emit results
)

// A TombstoneUse says what an operator does with a tombstone, or with the deletion of a row in an input table.
type TombstoneUse string

// The uses of tombstones.
const (
	Drops     TombstoneUse = "drops"     // a tombstone has no effect
	Forwards  TombstoneUse = "forwards"  // it can pass, at least in the Record variant of the DSL method
	Applies   TombstoneUse = "applies"   // it deletes or retracts a row
	Delegates TombstoneUse = "delegates" // user code may apply it, forward it, or both
)

// A CallKind says whether an operator holds records while it calls other systems.
type CallKind string

// The kinds of calls.
const (
	NoCalls      CallKind = "none"
	AsyncCalls   CallKind = "within-commit" // records wait in memory, and a commit waits for them
	DurableCalls CallKind = "durable"       // records wait in a store, and nothing waits for them
)

// A ValueUse says what an operator does with the value of a record.
type ValueUse string

// The uses of values.
const (
	Unread ValueUse = "ignores" // the value need not be decoded
	Reads  ValueUse = "reads"   // the value need not be copied for it
	Keeps  ValueUse = "keeps"   // it stores the value, forwards it, or passes it to a user function
)

// An OrderUse says how an operator depends on the order in which the records of different partitions reach it.
type OrderUse string

// The uses of order.
const (
	Commutes  OrderUse = "commutes"  // any order gives the same rows and final results
	Relays    OrderUse = "relays"    // any order gives the same records, but their order follows that of the input
	Publishes OrderUse = "publishes" // a sink, whose readers see the order that is relayed to it
	Depends   OrderUse = "depends"   // another order can give other results
)

// Options are the choices of the user that change the properties of an operation.
type Options struct {
	Stateless   bool // a processor declares no state
	TTL         bool // rows or state variables have a TTL
	Windows     bool // an aggregate has windows
	Forever     bool // a join keeps its records indefinitely
	Timers      bool // a processor has event-time timers or schedules
	Partitioner bool // a user function chooses the partition
	Sessions    bool // the windows are sessions
	AnyOrder    bool // see Node.AnyOrder
	Guards      bool // see Node.Guards
}

// With returns the properties of an operator that has options.
func (op *Operation) With(o Options) Properties {
	p := op.declared
	switch {
	case p.State == UserState && o.Stateless:
		p.Output, p.State, p.Watermark = Several, NoState, Untimed
	case o.Guards:
		p.Output, p.State, p.Watermark, p.Tombstones = AtMostOne, Guard, Untimed, Forwards
	case o.Forever:
		p.Watermark = Untimed
	case o.Timers, o.Windows && p.State == Aggregate:
		p.Watermark = Fires
	case o.TTL && (p.State == LatestRows || p.Input == OneTable):
		p.Watermark = Expires
	case o.TTL: // whether a row has expired decides what a record makes of it
		p.Watermark = Judges
	}
	if o.Partitioner {
		p.Values = Keeps
	}
	p.Order = op.orderWith(o)
	return p
}

func (op *Operation) orderWith(o Options) OrderUse {
	isProcessor := op.declared.State == UserState
	switch {
	case isProcessor && o.AnyOrder:
		return Commutes
	case isProcessor && o.Stateless:
		return Relays
	case o.TTL, o.Sessions: // whatever the function, earlier records decide whether a record still finds its row
		return Depends
	case o.AnyOrder:
		return Commutes
	}
	return op.declared.Order
}

// SessionKind is the descriptor kind of a store of session windows. The string is stored.
const SessionKind = "session"

var foreverWindow = joindef.Forever().String()

// Properties returns what the operator does. Those of a processor are complete after Build.
func (n *Node) Properties() Properties {
	o := Options{Stateless: n.Kind != Stateful, Partitioner: n.CustomPartitioner != nil, AnyOrder: n.AnyOrder, Guards: n.Guards}
	if s := n.Store; s != nil {
		o.TTL, o.Windows, o.Forever = s.TTL > 0, s.Window != "", s.Window == foreverWindow
		o.Sessions = s.Kind == SessionKind
		for _, piece := range s.Pieces {
			o.TTL = o.TTL || piece.TTL > 0
			o.Timers = o.Timers || piece.Kind == "timer" || piece.Kind == "schedule"
		}
	}
	p := n.Op.With(o)
	if n.addsValues {
		p.Values = Keeps
	}
	return p
}
