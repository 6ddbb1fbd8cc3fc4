package graph

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Outcome returns the entry of the backfill in the application's flow.History, without its failures.
func (s *Selection) Outcome() *flow.Filled {
	return &flow.Filled{Names: stableNames(s.Nodes(s.Filled)), Copied: stableNames(s.Nodes(s.Copied))}
}

// WasFilledIn reports whether an epoch began with a backfill that wrote to n.
func (n *Node) WasFilledIn(e flow.Epoch) bool {
	return e.Filled != nil && slices.Contains(e.Filled.Names, n.stableName())
}

// A filledRecord is a redriven record whose original a backfill may have processed.
type filledRecord struct {
	plan      *Plan
	route     *flow.Route
	topic     string
	partition int32
	graph     flowGraph
	targets   []*Node
	receivers map[*Node][]*Node
}

// ExcludeFilled implements flow.Router.
func (p *Plan) ExcludeFilled(topic string, partition int32, r *flow.Route, backfills []*flow.Filled) {
	if r.Site.Marked || len(r.Targets) == 0 { // a row keeps its mark only for as long as its result is missing
		return
	}
	f := filledRecord{plan: p, route: r, topic: topic, partition: partition, graph: p.flowFrom(topic), receivers: p.receivers()}
	f.targets = filter(p.Nodes, func(n *Node) bool { return slices.Contains(r.Targets, n.ID) })
	has, unsure := map[*Node]bool{}, map[*Node]bool{} // by the last backfill of each store and sink
	for _, b := range backfills {
		passed, sure := f.outcomeIn(b)
		for _, n := range f.reach(f.targets, func(n *Node) bool { return slices.Contains(b.Copied, n.stableName()) }) {
			if slices.Contains(b.Names, n.stableName()) {
				has[n], unsure[n] = passed, !sure
			}
		}
	}
	hasRecord := func(n *Node) bool { return has[n] }
	lacksRecord := func(n *Node) bool { return !has[n] && (n.Kind == Stateful || n.IsSink()) }
	isDone := func(n *Node) bool { return has[n] && !slices.ContainsFunc(f.recordSinks(n), lacksRecord) }
	r.Filled, r.Applied = map[int]bool{}, maps.Clone(r.Applied) // other records share that of a cached route
	for _, n := range f.reach(f.targets, isDone) {
		if has[n] && n.isGuard() { // it would drop the record even with the user's consent
			r.Applied[n.ID] = true
		}
		downstream := f.reach([]*Node{n}, isDone)
		switch filled := filter(downstream, hasRecord); {
		case unsure[n]:
			r.Doubt = fmt.Sprintf("a backfill may have given the record to %s", n.Declared())
		case len(filled) == 0:
		case !slices.ContainsFunc(downstream, lacksRecord):
			r.Filled[n.ID] = true
		case n.Kind == Stateful || n.Kind == RepartitionSink: // a route ends here, so all consumers get the record or none
			r.Doubt = fmt.Sprintf("a backfill has given the record to %s, but not to %s",
				filled[0].Declared(), filter(downstream, lacksRecord)[0].Declared())
		}
	}
	r.Settled = !slices.ContainsFunc(r.Targets, func(id int) bool { return !r.Filled[id] })
}

// reach returns the nodes that the output of from affects, up to and including those at which it ends.
func (f *filledRecord) reach(from []*Node, ends func(*Node) bool) []*Node {
	return closure(from, func(n *Node) []*Node {
		return filter(f.receivers[n], func(to *Node) bool {
			isEmitter := to.LateOf == nil || to.LateOf.ID == n.ID // late records come from the store, not from their parent
			return !ends(n) && to.Redeclared == nil && isEmitter
		})
	})
}

// recordSinks returns the sinks to which a store sends a result for each record. No later update makes up for a missing one.
func (f *filledRecord) recordSinks(store *Node) []*Node {
	return filter(f.reach([]*Node{store}, func(n *Node) bool {
		keepsRows := n.isTable() && !n.isGuard()
		return keepsRows || n.FromUpdates || n.Properties().Output == Finals || n.Properties().Input == LateRecords
	}), (*Node).IsSink)
}

// leadsTo reports whether the results of the record can reach a repartition topic.
func (f *filledRecord) leadsTo(topic string) bool {
	return slices.ContainsFunc(f.reach(f.targets, (*Node).IsSink), func(n *Node) bool {
		return n.Kind == RepartitionSource && f.plan.TopicOf(n) == topic
	})
}

// outcomeIn reports whether the original passed the failed operator in a backfill, and whether that is known.
func (f *filledRecord) outcomeIn(b *flow.Filled) (passed, sure bool) {
	if f.route.Site.Result != nil { // a backfill lists only the failures of source records
		return false, false
	}
	first, internal := f.route.Site, f.graph.nodes[0].Kind == RepartitionSource
	record, output := first.RecordID(f.partition, internal)
	first.Offset = f.route.Original // if a redriven copy has failed, the side run may have ignored it and failed with the first record
	original, _ := first.RecordID(f.route.OriginalPartition, internal)
	onTheWay := func(n *Node) bool { return f.route.Path[n.ID] || f.route.Open[n.ID] }
	sure = true
	for _, failed := range b.Failed {
		if failed.Topic != f.topic {
			sure = sure && (failed.Site.Pair == 0 || f.route.Site.Pair == 0) // the pair may have failed with its other record
			sure = sure && !f.leadsTo(failed.Topic)                          // the failures there do not name their source records
			continue
		}
		at := f.graph.targets(failed.Site)
		sameOperator := slices.Equal(at, f.targets) && failed.Site.Forks == f.route.Site.Forks
		listed := slices.ContainsFunc(failed.Records, func(id string) bool {
			return strings.HasPrefix(id, record) || strings.HasPrefix(id, original)
		})
		switch {
		case sameOperator && slices.Contains(failed.Records, record+output):
			return false, true
		case len(at) > 0 && !slices.ContainsFunc(at, onTheWay):
		case failed.Partial, listed && !sameOperator, slices.Contains(failed.Records, original+output):
			sure = false
		}
	}
	return sure, sure
}
