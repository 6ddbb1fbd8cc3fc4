package graph

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// CallSite returns the location of the declaration that is being added: Location, or the file:line at which user code called the DSL.
func (g *Graph) CallSite() string {
	if g.Location != "" {
		return g.Location
	}
	return caller()
}

// Advice is remedy.At for a message about no particular operator. It keeps the Go form unless the whole topology is in SQL.
func (p *Plan) Advice(text string) string { return remedy.At(p.SQLLocation(), text) }

// SQLLocation returns the location of an operator if the whole topology is in SQL, or else "". p may be nil.
func (p *Plan) SQLLocation() string {
	if p != nil && p.Slice != nil {
		p = p.Slice.Whole
	}
	if p == nil || len(p.Nodes) == 0 || slices.ContainsFunc(p.Nodes, func(n *Node) bool { return !remedy.IsSQL(n.Where) }) {
		return ""
	}
	return p.Nodes[0].Where
}

// joinLocated joins errors that start with their locations, each in the language of its file.
func joinLocated(errs []error) error {
	for i, err := range errs {
		if err == nil {
			continue
		}
		where, _, _ := strings.Cut(err.Error(), ": ")
		errs[i] = remedy.Error(where, err)
	}
	return errors.Join(errs...)
}
