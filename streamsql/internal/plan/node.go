package plan

import (
	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// A Node is a *Table, *Window, *Unnest, *Aggregate, *Top, *Over, *ClockFilter, *Join or *Union.
type Node interface {
	// Info returns what all nodes have.
	Info() *Common
	// demand tells the node's inputs what it reads of them. All readers of the node have done so before.
	demand() error
	// arrange lays out the node's rows, and sets its inputs, keys and signature. Its inputs have been arranged before.
	arrange()
}

// Common holds what all nodes have.
type Common struct {
	At         Position
	Owner      *Owner
	AppendOnly bool // no row is ever retracted

	// Set by Job.Finish.
	Name      string
	Inputs    []Input
	Signature string // what the node's state means; it must stay the same in every version of Weir

	role        string
	filters     string        // a digest of all filters upstream
	storeOnly   []string      // what only the signature of its own store has, and not those downstream
	types       []value.Type  // of the logical columns
	watermarked bool          // all tables upstream have a watermark
	clocks      map[int]clock // by logical column; only append-only nodes have any
	readers     []reader
	slots       map[int]int // the physical index of each logical column that is read
	origins     [][]Origin  // by logical column; see columnOrigins
	keys        [][]int     // sets of logical columns that identify a row, best first
}

// Info returns c.
func (c *Common) Info() *Common { return c }

// A reader is a node or view that evaluates the filters of a relation, and then some expressions, on the rows of a node.
type reader struct {
	relation *Relation
	exprs    []*expr.Expr
}

// A clock relates a timestamp column to the event time of its row's record, which is what watermarks are compared with.
//
// In a table both are the same. But the final result of a window has the time at which the window closed, and a pair of a join has the
// time of its left row. As long as the difference is bounded, the watermark still tells when a value of the column can no longer occur.
type clock struct {
	min, max int64  // bounds of the event time minus the column, in ms
	step     int64  // the column is a multiple of this many ms
	window   string // set if the column is a bound of a window. Columns of a row with the same text have the same column + max.
}

// closing returns the index of the first of exprs that is a window bound, or -1.
func (r Relation) closing(exprs []*expr.Expr) (int, clock) {
	for i, e := range exprs {
		if c, ok := r.clock(e); ok && c.window != "" {
			return i, c
		}
	}
	return -1, clock{}
}

// A Closing says when the state of a key that includes a window bound is complete, and is removed.
type Closing struct {
	Slot    int   // of the bound in the input row
	FromMs  int64 // the earliest event time of the key's rows is the bound plus this
	AfterMs int64 // the key closes when the watermark reaches the bound plus this
	Final   bool  // the result is emitted only then

	bound *expr.Expr
}

// newCommon returns the Common of a node with one input.
func newCommon(at Position, owner *Owner, role string, in Relation, columns []*expr.Expr) Common {
	c := Common{At: at, Owner: owner, role: role, watermarked: in.From.Info().watermarked, clocks: map[int]clock{}}
	for _, e := range columns {
		c.types = append(c.types, e.Type)
	}
	return c
}

// closeBy returns the Closing of a node that is keyed by key, or nil. The node's first logical columns are columns.
func (c *Common) closeBy(in Relation, key, columns []*expr.Expr, onClose bool) *Closing {
	i, by := in.closing(key)
	if i < 0 {
		return nil
	}
	// If all rows of a key have one event time, they are final results themselves, and there is nothing to report before the close.
	closing := &Closing{FromMs: by.min, AfterMs: by.max + 1, Final: onClose || by.min == by.max, bound: key[i]}
	if !closing.Final {
		return closing
	}
	c.AppendOnly = true
	for i, e := range columns {
		k, ok := in.clock(e)
		switch {
		case !ok:
			continue
		case k.window == by.window:
			k.min, k.max = k.max+1, k.max+1
		default: // a row waits for up to the length of the window
			k.min, k.max = k.min+1, k.max+1+by.max-by.min
		}
		c.clocks[i] = k
	}
	return closing
}
