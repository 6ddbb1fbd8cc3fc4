package graph

import "github.com/weirstream/weir/internal/data/remedy"

// DerivesEventIDs reports whether n gives several outputs of one record their own event IDs. It is valid after Build.
//
// A saga and a guard choose the IDs of their outputs, and SQL emits several changes for one row. The start of a saga keeps the ID that it
// inherits, because command IDs are derived from it and the saga's key, and participants remember them across upgrades.
func (n *Node) DerivesEventIDs() bool {
	return n.Saga == nil && !n.Guards && !n.startsSagas && !remedy.IsSQL(n.Where)
}

// EventIDName returns what tells the event IDs of a named operator from those of others, or "" if it derives none. That is its stored
// name, which survives a declared rename.
func (n *Node) EventIDName() string {
	if !n.DerivesEventIDs() {
		return ""
	}
	return n.Name
}

func (p *Plan) markSagaStarts() {
	for _, saga := range p.Sagas() {
		for _, n := range saga.identified().recordAncestors() {
			n.startsSagas = true
		}
	}
}
