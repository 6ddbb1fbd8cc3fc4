package graph

// DeclareGuard implements planhooks.Guard. The processor must have been added.
func (g *Graph) DeclareGuard(name string) { g.names[name].Guards = true }

// DeclareUpserts implements planhooks.Upserts.
func (g *Graph) DeclareUpserts(add func()) {
	first := len(g.Nodes)
	add()
	for _, n := range g.Nodes[first:] {
		n.upserts = true
	}
}

// KeepGeneratedNames implements planhooks.KeepGeneratedNames.
func (g *Graph) KeepGeneratedNames(inserted int) { g.redeclared += inserted }

// IsOptional reports whether a store stays correct if some instances run its tasks without it; see planhooks.Guard. n may be nil.
func (n *Node) IsOptional() bool { return n != nil && n.Guards }
