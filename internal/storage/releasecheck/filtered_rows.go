package releasecheck

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// cautionOfRowFilters says how to correct the deployed sinks and copies that follow a filter of a table. Nothing shows whether the filter
// is new or has another function, so this is no refusal. In SQL, signatures show it.
func (c *comparer) cautionOfRowFilters() {
	for _, n := range c.plan.Nodes {
		revision, isDeployed := c.deployed(n)
		isFilled := c.Backfill != nil && c.Backfill.Filled[n.ID]
		if !isDeployed || isFilled || n.Signature != "" || remedy.IsSQL(n.Where) {
			continue
		}
		if filter := n.RowFilter(); filter != nil {
			cause := fmt.Sprintf("if %s is new or has changed, %s keeps the rows that no longer pass it, even after they are deleted",
				c.SubjectOf(filter), c.SubjectOf(n))
			advice := c.correctionRemedy(n, revision+1).For("to remove them")
			c.Cautions = append(c.Cautions, remedy.Problem{Subject: n.Declared(), Cause: cause, Remedies: []remedy.Remedy{advice}})
		}
	}
}

// correctionRemedy says how to give a sink or a copy, and the sinks that follow it, the present rows of its table.
func (c *comparer) correctionRemedy(n *graph.Node, revision int) remedy.Remedy {
	switch {
	case n.IsSink() && (!c.plan.CanCorrect(n) || c.plan.OtherWriter(n.Topic) != nil):
		return remedy.NewSink.With("to a new sink, and backfill that")
	case n.IsSink():
		for _, change := range c.Changes { // in a call, a store takes precedence over a topic of the same name
			if change.Role == inventory.Changelog && change.Node != nil && change.Node.HasName(n.Topic) {
				revision = c.entryOf(change.Node).Revision + 1
			}
		}
	}
	return remedy.Backfill.With(remedy.BackfillCall.With(n.Declared(), revision))
}
