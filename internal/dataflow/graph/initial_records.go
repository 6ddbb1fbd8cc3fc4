package graph

// An InitialRecord is what a store receives when the task that owns its key starts without rows.
type InitialRecord struct {
	Key   string
	Value any
}

// SetInitialRecord declares a record that an aggregation or processor receives before any input, if the task that owns the key starts
// without a row in that store. The record must leave a row that is never deleted. The value must have the type of the store's input.
func (g *Graph) SetInitialRecord(store string, r InitialRecord) {
	g.declareAfterCheck(store, func(n *Node) { n.Initial = &r })
}
