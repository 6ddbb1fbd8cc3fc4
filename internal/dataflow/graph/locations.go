package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
)

// CallSite returns the location of the declaration that is being added: Location, or the file:line at which user code called the DSL.
func (g *Graph) CallSite() string {
	if g.Location != "" {
		return g.Location
	}
	return caller()
}

// Language returns the language of messages about no particular operator: SQL if the whole topology is in SQL. p may be nil.
func (p *Plan) Language() remedy.Language {
	if p != nil && p.Slice != nil {
		p = p.Slice.Whole
	}
	if p == nil || len(p.Nodes) == 0 || slices.ContainsFunc(p.Nodes, func(n *Node) bool { return !remedy.IsSQL(n.Where) }) {
		return remedy.Go
	}
	return remedy.SQL
}

// language returns the language of the declaration that is being added.
func (g *Graph) language() remedy.Language { return remedy.LanguageAt(g.Location) }
