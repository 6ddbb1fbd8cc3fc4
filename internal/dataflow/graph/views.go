package graph

import (
	"slices"
	"strings"
)

// IsView reports whether n is a store that is maintained from the changes of tables: an aggregate of a table, or a part of a ranking or
// foreign-key join. A change retracts the row's previous value, so a view is right only if it has received every change of its inputs.
// A store that is declared as derived is a view too, unless it is a table of topics.
func (n *Node) IsView() bool {
	if n.Derived {
		return !n.IsTopicTable()
	}
	return n.Kind == Stateful && (n.Rows.Wrapper == GroupWrapper || n.Rows.ForeignJoin != nil || n.Rows.Ranking != nil)
}

// IsTopicTable reports whether n is a table that must hold all rows of its source topics.
func (n *Node) IsTopicTable() bool {
	return n.MirrorsTopic() || n.Derived && !n.IsProcessor() && len(n.InputStores()) == 0
}

// FiresResults reports whether the frontier of a store says which results it has emitted. That of a view does so only if it has timers.
func (n *Node) FiresResults() bool {
	if n.AnyOrder && !n.ClosesByTime() { // results that are the same in any order cannot come from reading the watermark
		return false
	}
	return n.HasFrontier() && (!n.IsView() || n.Derived && (len(n.Timers) > 0 || n.AnyKey))
}

// Lineage describes how the input of a view is derived from the nearest stores, as in "by-bank(regroup(filter-table(balances)))".
// Stores and repartition topics have their stored names, and other operators their operation.
// The signature of a derived store stands for those operators, so its lineage only lists the names.
func (n *Node) Lineage() string {
	var inputs []string
	if n.Derived && n.Signature != "" {
		for _, up := range n.upstreamToStores() {
			if up.Kind == Stateful || up.Kind == RepartitionSource {
				inputs = append(inputs, up.Name)
			}
		}
		slices.Sort(inputs)
		return "[" + strings.Join(inputs, ", ") + "]"
	}
	if n.Properties().Input == TopicPattern { // its sources come and go
		return ""
	}
	for _, parent := range n.Parents {
		switch parent.Kind {
		case Stateful:
			inputs = append(inputs, parent.Name)
		case RepartitionSource:
			inputs = append(inputs, parent.Name+"("+parent.Twin.Lineage()+")")
		default:
			inputs = append(inputs, parent.Op.Name+"("+parent.Lineage()+")")
		}
	}
	return strings.Join(inputs, ", ")
}

// FollowsChangesOf reports whether a change of table can reach n at once, through stream.Changes.
func (n *Node) FollowsChangesOf(table *Node) bool {
	immediate := func(up *Node) []*Node {
		if up.FromUpdates {
			return nil
		}
		return up.recordParents()
	}
	changes := filter(closure([]*Node{n}, immediate), (*Node).emitsEachChange)
	return slices.Contains(closure(changes, immediate), table)
}

// inputs is like Parents, but crosses a repartition topic.
func (n *Node) inputs() []*Node {
	if n.Kind == RepartitionSource {
		return n.Twin.Parents
	}
	return n.Parents
}

// InputStores returns the nearest stores upstream of a view.
func (n *Node) InputStores() []*Node {
	return filter(n.upstreamToStores(), func(up *Node) bool { return up.Kind == Stateful })
}

// upstreamToStores returns the nodes upstream of n, up to and including the nearest stores.
func (n *Node) upstreamToStores() []*Node {
	return closure(n.Parents, func(up *Node) []*Node {
		if up.Kind == Stateful {
			return nil
		}
		return up.inputs()
	})
}

// MissedInputs returns the stores and repartition sinks whose data a view would miss if it started empty now. holdsData says which
// of them have rows or unprocessed records. Rows that only wait for a match are not missed, because the match will look them up.
func (n *Node) MissedInputs(holdsData func(*Node) bool) []*Node {
	inputs := n.inputs()
	if n.Properties().Input == LeftTable {
		inputs = inputs[:1]
	}
	var missed []*Node
	for _, in := range inputs {
		var found []*Node
		if in.Kind == Stateful && holdsData(in) {
			found = append(found, in)
		}
		if in.Kind != Stateful || in.ForwardsChanges() {
			found = append(found, in.MissedInputs(holdsData)...)
		}
		if in.Kind == RepartitionSource && holdsData(in.Twin) {
			found = append(found, in.Twin)
		}
		if len(found) == 0 && n.Properties().Input == BothTables {
			return nil
		}
		missed = append(missed, filter(found, func(up *Node) bool { return !slices.Contains(missed, up) })...)
	}
	return missed
}

// ResultOf returns the store that has the name of n's operator. A foreign-key join and a ranking have several.
func (p *Plan) ResultOf(n *Node) *Node {
	if join := n.Rows.ForeignJoin; join != nil {
		return p.Nodes[join.Result]
	} else if ranking := n.Rows.Ranking; ranking != nil {
		return p.Nodes[ranking.Result]
	}
	return n
}
