// Package graph is the description of a topology: which operators there are and
// how they are connected, without their types. It knows how to cut the whole
// into sub-topologies and what is wrong with it.
package graph

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// A Graph is a topology under construction. It is not safe for concurrent use.
type Graph struct {
	Name  string
	Nodes []*Node

	errs      []error
	names     map[string]*Node
	byDefault *flow.Policy // of the last Build

	redeclared int // nodes added by Redeclare
}

// New returns an empty graph.
func New(name string) *Graph { return &Graph{Name: name, names: map[string]*Node{}} }

// A Kind is what a node does.
type Kind uint8

// The kinds.
const (
	Source            Kind = iota // reads a topic
	Stateless                     // map, filter, ...
	Stateful                      // owns a store
	Output                        // one of the streams that come out of a stateful operator: final results, updates, late records
	Sink                          // writes a topic
	RepartitionSink               // writes a repartition topic
	RepartitionSource             // reads it again
	Global                        // a table that every instance reads whole: part of no sub-topology
	Database                      // writes the log that a database follows
)

// A Node is one operator.
type Node struct {
	ID      int
	Kind    Kind
	Op      string // what it does, as "map" or "count"
	Name    string // the user's name, or one made of Op and ID
	Named   bool   // the user named it
	Where   string // file:line of the call that made it
	Parents []*Node

	Attr // of the stream that comes out

	Topic       string           // sources and sinks; without the app's prefix for repartition topics
	Key, Value  string           // how a topic's keys and values are encoded: sources, sinks and repartition topics
	Window      string           // of an aggregation over windows: the window with its grace
	Partitions  int32            // repartition topics: 0 for as many as the sub-topology that writes it has
	Made        int32            // how many one has been made with, where that counts instead: see Keep
	Twin        *Node            // the other end of a repartition topic
	Partitioner flow.Partitioner // sources and sinks
	Own         *Placing         // the user's partitioner, in place of that; nil if there is none
	Store       *state.Descriptor
	Hold        int64 // how much further behind its input the watermark of its output is, ms
	Grace       int64 // of a store that closes by time: its grace period, ms
	Horizon     int64 // of duplicates: how long after its own time a record can still be judged, ms; 0 if the operator judges none
	WindowBytes int   // of a store: how many bytes at the end of its keys say their window
	HoldsBack   bool  // what comes in may leave later, at the latest at the commit
	AnyKey      bool  // a processor that may emit under keys of other partitions
	LooksUp     bool  // it looks into tables above it
	LooksInto   *Node // of its parents, the table that it only looks into: no record comes from there
	Aside       bool  // of a source, known once the graph was built: nobody waits for its event time
	Feedback    bool  // of a repartition source, known once the graph was built: its sub-topology feeds the one that writes the topic
	Loops       bool  // of a feedback source: its own records have passed its sub-topology before
	FromUpdates bool  // an output that emits at commits what has changed
	KeyUnread   bool  // of a source, known once the graph was built: nobody looks at keys
	ValueUnread bool  // nor at values
	Reader      *Reader
	Redeclared  *Reader                                           // of a further declaration of its parent's topic
	Pattern     *Pattern                                          // of a source that reads all topics that match; nil once it was expanded
	Matched     bool                                              // of a source: a pattern found its topic
	Database    *flow.Database                                    // that follows its log
	KeepLog     time.Duration                                     // for how long that keeps what the database holds
	Shares      []*Node                                           // stores that it uses besides its own: see SharedStore
	Globals     []*Node                                           // the tables that it looks into besides its parents
	Share       func(rows *state.Global, bytes int64) flow.Global // makes a global table, with so much memory for rows
	Check       func(n *Node) error                               // called by Build; completes Store
	Prepare     func(ctx context.Context, dry bool) []error       // readies the serdes of a topic; nil if they need nothing
	Codec       query.Codec                                       // shows rows of a table; nil for other stores
	Pieces      map[string]query.Piece                            // of a processor's state: those that can be asked for
	Layout      state.Layout                                      // how the rows of a table are stored
	Shown       func(value []byte) []byte                         // the value in a row, nil if there is none; nil: all of it
	Row         reflect.Type                                      // of a store's values, nil where they are not the user's
	Unused      string                                            // what Build says if nothing follows; empty for what is said of streams

	used bool
}

// Attr is what a stream inherits from operator to operator.
type Attr struct {
	Policy     *flow.Policy // of user functions and sinks; nil for the app's
	KeyChanged bool         // equal keys may be on different partitions
	WindowLost bool         // windowed results whose window no function has looked at
	Windowed   bool
	InnerKey   bool // windowed keys are on the partitions of their inner keys
}

// A Reader is how the records of a source are read.
type Reader struct {
	Strategy watermark.Strategy
	From     time.Time
	ID       string // the header that holds each record's id; none if empty
	Open     func(t *flow.Task) (flow.Source, error)
	Place    func(key []byte, partitions int32) (int32, error) // finds the partition of a key that is encoded as state has it
}

// Add adds an operator below parents and returns it. A name given by the user
// must be his only one.
func (g *Graph) Add(kind Kind, op, name string, parents ...*Node) *Node {
	n := &Node{ID: len(g.Nodes), Kind: kind, Op: op, Name: name, Where: caller(), Parents: parents}
	if len(parents) > 0 {
		n.Attr = parents[0].Attr
	}
	for _, p := range parents {
		p.used = true
	}
	g.Nodes = append(g.Nodes, n)
	if name == "" {
		n.Name = fmt.Sprintf("%s-%d", op, n.ID-g.redeclared)
		return n
	}
	n.Named = true
	g.claim(n)
	return n
}

// claim checks a user's name: of operators with a store and of repartition
// topics, which share one space since topics are made of them.
func (g *Graph) claim(n *Node) {
	if n.Kind == Source || n.Kind == Sink || n.Kind == RepartitionSource {
		return
	}
	if err := ValidName(n.Name); err != nil {
		g.Fail(n, err)
	}
	if other := g.names[n.Name]; other != nil {
		g.Fail(n, fmt.Errorf("the name %q is taken by the %s at %s; give one of them another name "+
			"(renaming one that has run abandons its state)", n.Name, other.Op, other.Where))
		return
	}
	g.names[n.Name] = n
}

// Use marks the stream that comes out of n as going somewhere.
func (n *Node) Use() { n.used = true }

// Fail notes a mistake in the description.
func (g *Graph) Fail(n *Node, err error) {
	g.errs = append(g.errs, fmt.Errorf("%s: %s %s: %w", n.Where, n.Op, n.Name, err))
}

// Errorf notes a mistake that is not one operator's, at the caller's place.
func (g *Graph) Errorf(format string, args ...any) {
	g.errs = append(g.errs, fmt.Errorf("%s: %w", caller(), fmt.Errorf(format, args...)))
}

// ValidName refuses what cannot be part of a topic's name.
func ValidName(name string) error {
	if name == "" {
		return errors.New("a name is needed: it names what is durable, such as topics and stores")
	}
	if len(name) > 100 {
		return fmt.Errorf("the name %q is longer than 100 bytes", name)
	}
	for _, r := range name {
		if !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-') {
			return fmt.Errorf("the name %q holds %q; topics, and so names, are made of letters, digits, '.', '_' and '-'", name, r)
		}
	}
	return nil
}

// caller is where the user's code called into the DSL.
func caller() string {
	pcs := make([]uintptr, 24)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs)])
	for {
		f, more := frames.Next()
		inside := strings.Contains(f.Function, "weirstream/weir/stream.") || strings.Contains(f.Function, "weirstream/weir/internal/dataflow/graph.")
		if !inside || strings.HasSuffix(f.File, "_test.go") {
			return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		}
		if !more {
			return "unknown"
		}
	}
}
