package graph

// An InitialRecord is what a store receives when the task that owns its key starts without rows. See planhooks.InitialRecord.
type InitialRecord struct {
	Key   string
	Value any
}

// SetInitialRecord implements planhooks.InitialRecord.
func (g *Graph) SetInitialRecord(store string, r InitialRecord) {
	g.declareAfterCheck(store, func(n *Node) { n.Initial = &r })
}
