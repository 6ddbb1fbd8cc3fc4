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
