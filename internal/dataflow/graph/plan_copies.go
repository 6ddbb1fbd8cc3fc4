package graph

import (
	"slices"
	"sync"
)

// copyNodes returns a plan whose nodes may be changed. It has no sub-topologies until split is called.
func (p *Plan) copyNodes() *Plan {
	next := &Plan{App: p.App, Names: slices.Clone(p.Names), Dropped: p.Dropped, ResumeWatermarks: p.ResumeWatermarks}
	next.SQL, next.ForcedCombining = p.SQL, p.ForcedCombining
	next.codec, next.savesInput = p.codec, &sync.Map{}
	for _, n := range p.Nodes {
		copied := *n
		next.Nodes = append(next.Nodes, &copied)
	}
	next.relink(next.remap)
	return next
}

// relink makes nodes that were copied from another plan refer to one another. remap converts their lists of nodes.
func (p *Plan) relink(remap func([]*Node) []*Node) {
	for _, n := range p.Nodes {
		n.Parents, n.SharedStores, n.Globals = remap(n.Parents), remap(n.SharedStores), remap(n.Globals)
		if n.Twin != nil {
			n.Twin = p.Nodes[n.Twin.ID]
		}
		if n.LookupTable != nil {
			n.LookupTable = p.Nodes[n.LookupTable.ID]
		}
	}
}

// remap returns the nodes of p that have the same IDs as the given nodes of another plan.
func (p *Plan) remap(nodes []*Node) (list []*Node) {
	for _, n := range nodes {
		list = append(list, p.Nodes[n.ID])
	}
	return list
}

// WithoutBackfills returns the plan of the same topology without its Backfill calls.
func (p *Plan) WithoutBackfills() *Plan {
	next := p.copyNodes()
	for _, n := range next.Nodes {
		n.Backfill = Backfill{}
	}
	next.split()
	return next
}

// WithRename returns the plan of the same topology with a Renamed call for a store. It can be compared with stored state, but not run.
func (p *Plan) WithRename(from string, store *Node) *Plan {
	next := p.copyNodes()
	for _, suffix := range append(store.partSuffixes(), "") {
		for _, n := range next.Nodes {
			if (n.Kind != Stateful && n.Kind != RepartitionSink) || n.Name != store.Name+suffix {
				continue
			}
			if n.Store != nil {
				n.Store = new(*n.Store)
			}
			n.storeAs(from+suffix, n.Declared())
		}
	}
	next.nameEditTopics()
	next.split()
	return next
}
