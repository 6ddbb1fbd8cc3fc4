package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A repartition that feeds one aggregation can send partial aggregates instead of records. Which records share one depends on the times of
// commits, so the planner allows that only where nothing can observe it.
//
// Reading has fewer conditions than writing, because the next release finds partial aggregates in the topic. Their records count as
// processed by the release that folded them, so they go straight to their store, past any operator that was added since.

// A MergeKind says whether a store can merge partial aggregates.
type MergeKind uint8

// The kinds of merging.
const (
	NoMerge        MergeKind = iota
	InexactMerge             // the result may depend on the order or the grouping of the records
	ExactMerge               // given Node.AnyOrder, it depends on neither
	UnfailingMerge           // like ExactMerge, and no record or merge can fail
	ValueMerge               // a processor that receives them as values; see Graph.MergeValues
)

// AddCombine adds an operator that folds records until the commit. Generated names stay as they are without it, because generated code
// adds it to deployed topologies.
func (g *Graph) AddCombine(parent *Node) *Node {
	n := g.Add(Stateless, OpCombine, "", parent)
	n.Combines, n.Name = true, fmt.Sprintf("%s-%d", OpCombine, n.ID)
	g.redeclared++
	return n
}

// CoalesceChanges declares that the readers of the Changes of an aggregation need neither each intermediate row nor their order, so its
// repartition can combine.
func (g *Graph) CoalesceChanges(name string) {
	g.declareAfterCheck(name, func(table *Node) {
		table.coalescesChanges = true
		for _, n := range filter(g.Nodes, (*Node).emitsEachChange) {
			up := n.Parents[0]
			for up.Kind == Stateless && len(up.Parents) == 1 {
				up = up.Parents[0]
			}
			n.AnyOrder = n.AnyOrder || up == table
		}
	})
}

// NeverFails declares that an exact aggregation can neither fail to add nor to merge, so it can combine under any error policy.
func (g *Graph) NeverFails(name string) {
	g.declareAfterCheck(name, func(table *Node) {
		if table.Merges == ExactMerge {
			table.Merges = UnfailingMerge
		}
	})
}

// SingleWriter declares that a ToTable receives all records of a key from one task, and that the last of them is the same for any order of
// that task's input. The table then makes no task ordered.
func (g *Graph) SingleWriter(name string) {
	g.declareAfterCheck(name, func(table *Node) { table.AnyOrder = true })
}

// MergeValues declares that the Combine directly before the repartition of a processor emits partial aggregates, one per accumulator, which
// only a processor with the same name and signature understands. If the repartition cannot combine, every value passes.
func (g *Graph) MergeValues(name string) {
	g.declareAfterCheck(name, func(processor *Node) {
		processor.Merges = ValueMerge
		source := processor.Parents[0]
		for source.SetsPolicy {
			source = source.Parents[0]
		}
		source.Twin.Parents[0].PartialSink = source.Twin
	})
}

func (g *Graph) declareAfterCheck(name string, declare func(*Node)) {
	g.AfterCheck = append(g.AfterCheck, func() error {
		if g.names[name] == nil {
			return fmt.Errorf("the topology has no store %s", name)
		}
		declare(g.names[name])
		return nil
	})
}

// PartialDefinition describes what the partial aggregates of store n mean. It leaves out their fields, which evolve like those of its
// rows. The inventory stores the text, and repartition topics its hash, so it must not change.
func (n *Node) PartialDefinition() string {
	return fmt.Sprintf("%s %016x", n.Name, flow.StoreHash(n.Store.Window+"\n"+n.Store.Value+"\n"+n.Signature))
}

// PartialID returns the ID of the partial aggregates that store n can merge.
func (n *Node) PartialID() flow.PartialID { return flow.PartialIDOf(n.Name, n.PartialDefinition()) }

// Mergers returns the stores that can merge partial aggregates from the topic of a repartition source.
func (p *Plan) Mergers(source *Node) []*Node {
	return filter(p.SubOf(source).Stores, func(n *Node) bool {
		if n.Merges == NoMerge {
			return false
		}
		from, _, _ := p.KeySource(n)
		return from == source
	})
}

// markCombining decides for each repartition whether it combines. It must follow markOrder.
func (p *Plan) markCombining() {
	for _, s := range p.Subs {
		for _, sink := range s.Repartitions {
			sink.Combined, sink.NotCombined, sink.ValueMerger, sink.addsValues = nil, "", nil, false
			readers := p.readersOf(sink.Twin)
			i := slices.IndexFunc(readers, (*Node).aggregatesStream)
			if i < 0 {
				continue
			}
			store := readers[i]
			target := &flow.PartialTarget{Node: store.ID, ID: store.PartialID()}
			if sink.NotCombined = p.obstacleToCombining(sink, store, readers); sink.NotCombined == "" {
				sink.Combined = target
				sink.addsValues = store.Merges != ValueMerge && store.Properties().Values == Keeps && !store.Borrows
			}
			if store.Merges == ValueMerge {
				sink.ValueMerger = target
			}
		}
	}
}

// readersOf returns the operators that receive the records of n as they are.
func (p *Plan) readersOf(n *Node) (readers []*Node) {
	for _, child := range p.SubOf(n).children[n.ID] {
		if child.SetsPolicy {
			readers = append(readers, p.readersOf(child)...)
		} else {
			readers = append(readers, child)
		}
	}
	return readers
}

func (n *Node) aggregatesStream() bool {
	p := n.Properties()
	return n.Merges != NoMerge || p.State == Aggregate && p.Input == OneStream
}

// obstacleToCombining says why sink must send each record to store, which is one of its readers, or returns "".
func (p *Plan) obstacleToCombining(sink, store *Node, readers []*Node) string {
	name, isAggregation := store.Declared(), store.Merges != ValueMerge
	readsChanges := func(n *Node) bool { return n.Kind != Output && !n.ServesEdits() }
	continues := func(n *Node) bool { return n.Policy.Action != flow.Stop || n.Policy.Retry > 0 }
	switch {
	case slices.ContainsFunc(readers, func(n *Node) bool { return n.Properties().Input == LateRecords }):
		return "Late needs the records themselves"
	case len(readers) > 1:
		return "it has other readers than " + name
	case store.Merges == NoMerge && store.Store.Window != "" && (store.Rows.Keys != WindowKeys || store.Rows.Growing != nil):
		return name + " has session, sliding or cumulative windows"
	case store.Merges == NoMerge:
		return name + " has no merge function; AggregateCombined takes one"
	case store.Store.TTL > 0:
		return name + " has a TTL"
	case store.Merges == InexactMerge || store.Properties().Order != Commutes:
		return "the result of " + name + " may depend on the order or the grouping of its records, as a float sum does"
	case store.Merges != UnfailingMerge && continues(store):
		return "the error policy of " + name + " handles single records, but a failed merge has many"
	case sink.CustomPartitioner != nil:
		return "its partitioner needs each record"
	case isAggregation && !store.coalescesChanges && slices.ContainsFunc(p.SubOf(store).children[store.ID], readsChanges):
		return "another operator reads the rows of " + name + ", or each of their changes"
	case p.SubOf(store).Ordered:
		return "the task of " + name + " depends on the order of its records"
	}
	return ""
}
