package graph

import (
	"fmt"
	"time"
)

// DropBefore allows a backfill to discard what the named store has of the records before t.
func (g *Graph) DropBefore(name string, t time.Time) {
	g.annotateStore("DroppedBefore", name, func(n *Node) {
		if t.After(n.DroppedBefore) {
			n.DroppedBefore = t
		}
	})
}

// FromNow allows a new field of the named store to be zero in its existing rows.
func (g *Graph) FromNow(name, field string) {
	g.annotateStore("FromNow", name, func(n *Node) { n.FromNow = append(n.FromNow, field) })
}

// annotateStore makes Build apply a declaration, which may precede the store that it names.
func (g *Graph) annotateStore(method, name string, apply func(*Node)) {
	where := g.CallSite()
	g.AfterCheck = append(g.AfterCheck, func() error {
		named := filter(g.Nodes, func(n *Node) bool { return n.Kind == Stateful && n.HasName(name) })
		if len(named) == 0 {
			return fmt.Errorf("%s: %s(%q): the topology has no state store with this name; correct it, or remove the call", where, method, name)
		}
		apply(named[0])
		return nil
	})
}
