package graph

// DeclareGuard implements planhooks.Guard. The processor must have been added.
func (g *Graph) DeclareGuard(name string) { g.names[name].Guards = true }

// KeepGeneratedNames implements planhooks.KeepGeneratedNames.
func (g *Graph) KeepGeneratedNames(inserted int) { g.redeclared += inserted }
