package graph

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Outcome returns the entry of the backfill in the application's flow.History, without its failures.
func (s *Selection) Outcome() *flow.Filled {
	return &flow.Filled{Names: stableNames(s.Nodes(s.Filled)), Copied: stableNames(s.Nodes(s.Copied))}
}

// A filledRecord is a redriven record whose original a backfill may have processed.
type filledRecord struct {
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
	f := filledRecord{route: r, topic: topic, partition: partition, graph: p.flowFrom(topic), receivers: p.receivers()}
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
	r.Filled = map[int]bool{}
	for _, n := range f.reach(f.targets, hasRecord) {
		downstream := f.reach([]*Node{n}, hasRecord)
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
		return filter(f.receivers[n], func(to *Node) bool { return !ends(n) && to.Redeclared == nil })
	})
}

// outcomeIn reports whether the original passed the failed operator in a backfill, and whether that is known.
func (f *filledRecord) outcomeIn(b *flow.Filled) (passed, sure bool) {
	record, output := f.route.Site.RecordID(f.partition, f.graph.nodes[0].Kind == RepartitionSource)
	onTheWay := func(n *Node) bool { return f.route.Path[n.ID] || f.route.Open[n.ID] }
	sure = true
	for _, failed := range b.Failed {
		if failed.Topic != f.topic {
			sure = sure && (failed.Site.Pair == 0 || f.route.Site.Pair == 0) // the pair may have failed with its other record
			continue
		}
		at := f.graph.targets(failed.Site)
		sameOperator := slices.Equal(at, f.targets) && failed.Site.Forks == f.route.Site.Forks
		listed := slices.ContainsFunc(failed.Records, func(id string) bool { return strings.HasPrefix(id, record) })
		switch {
		case sameOperator && slices.Contains(failed.Records, record+output):
			return false, true
		case len(at) > 0 && !slices.ContainsFunc(at, onTheWay):
		case failed.Partial, listed && !sameOperator:
			sure = false
		}
	}
	return sure, sure
}
