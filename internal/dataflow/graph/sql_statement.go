package graph

import "log/slog"

// A SQLFile holds what messages need in order to speak of tables and views instead of operators.
type SQLFile struct {
	Name       string       // as in the locations of its operators
	Statements []*Statement // each after those that it reads
	Dropped    []string     // tables and views whose abandoned stores are given up
	Warnings   []string     // about the text, each with its position
	Reductions []*Reduction

	Consistency string // serial or eventual, and the reason

	SetLog func(*slog.Logger) // receives the app's logger before any record is read
}

// A Statement is a table or view. Each of its stores and internal topics has its name, alone or followed by a hyphen and a suffix.
type Statement struct {
	Name       string
	StoredName string // before all renames
	Where      string // file:line:column
	Reads      []string
	Definition

	CapturedTopic string // the topic of a table that the job captures from a database
	View          *View  // nil for a table
}

// A View tells tools where to find the rows of a view.
type View struct {
	Columns  []string
	Updates  bool     // a record in its topic replaces the previous one with the same key
	HasTable bool     // the store with the view's name holds its rows
	Topic    string   // that receives its rows, or empty
	Lookups  []string // the names of its lookup joins, which the engine generates
}

// A Definition is what the inventory records of a statement. Signatures decide whether state can continue, and this whether its
// rows still equal the query. It also selects the words of messages, and the statements whose use of captured columns must be exact.
type Definition struct {
	Kind string `json:"kind"` // table or view
	// Serial repeats the end of the signatures, which the inventory cuts off if they are long.
	Serial bool `json:"serial,omitempty"`
	// Clauses holds a digest of each part of the text, by a phrase such as "WHERE clause".
	Clauses map[string]string `json:"clauses,omitempty"`
	// Columns holds digests of the "names", "types" and "expressions" of the columns of an updating view.
	Columns map[string]string `json:"columns,omitempty"`
	// Filters is a digest of the filters upstream of its updating results, or "" if that is unknown.
	Filters string `json:"filters,omitempty"`
}

// OptionClause begins the keys in Definition.Clauses that stand for an option. Its name follows.
const OptionClause = "option "
