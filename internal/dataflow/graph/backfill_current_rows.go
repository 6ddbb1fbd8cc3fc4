package graph

import "slices"

// UsesCurrentRows reports whether old records may look up the present rows of a table or global table.
func (s *Selection) UsesCurrentRows(table *Node) bool {
	return table.hasCurrentRows() && slices.ContainsFunc(s.Options.CurrentRows, table.HasName)
}

func (n *Node) hasCurrentRows() bool { return n.Kind == Global || n.OpenTable != nil }

// pastOfLookup returns the nodes whose past a lookup needs.
func (s *Selection) pastOfLookup(table *Node) []*Node {
	isReplayed := func(n *Node) bool { return !s.UsesCurrentRows(n) }
	return closure(filter([]*Node{table}, isReplayed), func(n *Node) []*Node { return filter(s.plan.suppliers(n), isReplayed) })
}

// WithCurrentRows returns the tables through which lookups need the past of a node, and the selection if they used the current rows.
func (s *Selection) WithCurrentRows(of *Node) (tables []*Node, _ *Selection) {
	options := s.Options
	for _, lookup := range filter(s.Nodes(s.Runs), func(n *Node) bool { return n.LookupTable != nil }) {
		stores := []*Node{lookup.LookupTable}
		if lookup.LookupTable.Kind != Stateful {
			stores = lookup.LookupTable.InputStores()
		}
		for _, table := range stores {
			if table.hasCurrentRows() && slices.Contains(s.pastOfLookup(table), of) && !slices.Contains(tables, table) {
				tables, options.CurrentRows = append(tables, table), append(slices.Clip(options.CurrentRows), table.Declared())
			}
		}
	}
	return tables, s.plan.selectWith(s.declared, s.Existing, options)
}

// LoadsCurrentRows reports whether a source, or the changelog of a copied table, feeds such lookups and may be read ahead of the streams.
func (s *Selection) LoadsCurrentRows(n *Node) bool {
	tables := filter(s.Nodes(s.Runs), s.UsesCurrentRows)
	return slices.Contains(closure(tables, s.needs), n) && (s.Copied[n.ID] || n.Kind == Source && s.NeedsOnlyLatest(n))
}
