package graph

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/sagadef"
	"github.com/weirstream/weir/internal/query"
)

// DeclareSaga marks a processor as the coordinator of a saga. If it has no valid name, Build reports that.
func (g *Graph) DeclareSaga(processor string, d *sagadef.Definition) {
	if n := g.names[processor]; n != nil {
		n.Saga, d.Names = d, func() []string { return g.namesOf(processor) }
		n.AnyOrder = true // it keeps early messages, and its timeouts follow the wall clock
	}
}

// Sagas returns the coordinators of the plan's sagas.
func (p *Plan) Sagas() []*Node { return filter(p.Nodes, func(n *Node) bool { return n.Saga != nil }) }

// IsReplyTopic reports whether a saga reads its replies from topic.
func (p *Plan) IsReplyTopic(topic string) bool {
	return slices.ContainsFunc(p.Sagas(), func(n *Node) bool { return n.Saga.Replies == topic })
}

// queryVariables returns the queryable state variables of a store. The maps of a saga's progress can be listed for all keys, because each
// value contains its entry key.
func (n *Node) queryVariables() map[string]query.StateVariable {
	if n.Saga == nil {
		return n.Pieces
	}
	variables := maps.Clone(n.Pieces)
	for _, name := range []string{sagadef.TenantProgressVariable, sagadef.TenantStuckVariable} {
		if v, ok := variables[name]; ok {
			v.Listable = true
			variables[name] = v
		}
	}
	return variables
}
