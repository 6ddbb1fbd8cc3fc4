package graph

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A Backfill declares that a store or sink must have the contents that it would have had from the start.
type Backfill struct {
	Name     string
	Revision int
	Since    time.Time // earlier input is left out; zero if all is needed
	Where    string    // file:line of the DSL call
	BackfillOptions
}

// BackfillOptions apply to the whole side run, whichever of its declarations has them. Package stream documents them.
type BackfillOptions struct {
	CurrentRows  []string // names of tables
	RepeatCalls  bool
	CorrectSinks bool // a correction deletes the keys of other writers too
}

// With returns the options of both.
func (o BackfillOptions) With(more BackfillOptions) BackfillOptions {
	return BackfillOptions{
		slices.Concat(o.CurrentRows, more.CurrentRows), o.RepeatCalls || more.RepeatCalls, o.CorrectSinks || more.CorrectSinks,
	}
}

// subject names the declaration in its errors.
func (b Backfill) subject() string {
	return remedy.BackfillSubject.In(remedy.LanguageAt(b.Where), b.Name, b.Revision)
}

// Backfill adds a declaration, which Build attaches to the nodes that it names.
func (g *Graph) Backfill(b Backfill) {
	switch b.Where = g.CallSite(); {
	case b.Revision < 1:
		g.Errorf("%s: the revision must be at least 1", b.subject())
	case slices.ContainsFunc(g.backfills, func(other Backfill) bool { return other.Name == b.Name }):
		g.Errorf("%s: an earlier call has this name, and each name can have only one backfill; keep only the call with the highest revision",
			b.subject())
	default:
		g.backfills = append(g.backfills, b)
	}
}

// resolveBackfills sets Node.Backfill. A store is often named like the topic that it feeds, and takes precedence.
func (g *Graph) resolveBackfills() (errs []error) {
	for _, b := range g.backfills {
		named := filter(g.Nodes, func(n *Node) bool { return (n.Kind == Stateful || n.Kind == Database) && n.HasName(b.Name) })
		if len(named) == 0 {
			named = filter(g.Nodes, func(n *Node) bool { return n.IsSink() && n.Named && n.Topic == b.Name && n.Kind == Sink })
		}
		if len(named) == 0 {
			errs = append(errs, fmt.Errorf("%s: %s: the topology has no state store, sink topic or database sink with this name; "+
				"correct the name, or remove the call", b.Where, b.subject()))
		}
		for _, n := range named {
			n.Backfill = b
		}
		for _, table := range b.CurrentRows {
			if !slices.ContainsFunc(g.Nodes, func(n *Node) bool { return n.hasCurrentRows() && n.HasName(table) }) {
				errs = append(errs, fmt.Errorf("%s: CurrentRows(%q): the topology has no suitable table with this name; name a global table, "+
					"or a table without windows or versions", b.Where, table))
			}
		}
	}
	return errs
}

// HasBackfills reports whether the topology declares a backfill.
func (p *Plan) HasBackfills() bool {
	return slices.ContainsFunc(p.Nodes, func(n *Node) bool { return n.Backfill.Revision > 0 })
}

// IsSink reports whether n writes results to a topic or a database.
func (n *Node) IsSink() bool { return n.Kind == Sink && !n.ServesEdits() || n.Kind == Database }

// LastPartialClose returns the watermark that closes the last window of a store that begins before ms. It reports false for a store
// whose windows have no fixed bounds.
func (n *Node) LastPartialClose(ms int64) (int64, bool) {
	switch rows := &n.Rows; rows.Keys {
	case WindowKeys:
		start := rows.Fixed.Last(ms - 1)
		for rows.Growing != nil && rows.Growing.Start(rows.Fixed.Next(start)) < ms {
			start = rows.Fixed.Next(start)
		}
		return rows.Fixed.ClosesAt(start), true
	case SlidingKeys:
		_, after := rows.Slide.Ends(ms - 1)
		return rows.Slide.ClosesAt(after - 1), true
	}
	return 0, false
}
