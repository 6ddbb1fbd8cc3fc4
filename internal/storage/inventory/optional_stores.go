package inventory

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Version c6150998 runs a Debezium table without its guard, which is an optional store (see graph.Node.IsOptional). The same job on a later
// version must roll, and an old instance must be able to restart meanwhile:
//
//   - Adding the store needs no stop, and neither does its return after an old instance has marked it as unused.
//   - Its entry is untracked (see Topic.isTracked), because an old instance refuses to start without a tracked store that has rows.

// mayBeAbsent reports whether n is an optional store upstream of a deployed table, which may have run without it.
func (c *comparer) mayBeAbsent(n *graph.Node) bool {
	return n.IsOptional() && slices.ContainsFunc(c.plan.SubOf(n).Stores, func(table *graph.Node) bool {
		_, isDeployed := c.deployed(table)
		return isDeployed && slices.Contains(table.Parents, n)
	})
}

// hasStructure reports whether a stored result of StructureOf describes p, with or without its optional stores.
func hasStructure(p *graph.Plan, stored string) bool {
	return stored == StructureOf(p) || stored == structureWithout(p, (*graph.Node).IsOptional)
}
