package streamtest

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// advanceRounds returns, for each round of Advance, the source topics that must wait
// for a later one. Otherwise the results of closing windows would be late in a topic
// that the app reads back. The last round defers nothing.
func advanceRounds(plan *graph.Plan) (rounds [][]string) {
	// A topic has more sources upstream than any topic that feeds it, unless both are in a cycle.
	ranks := map[string]int{}
	for _, n := range plan.Nodes {
		if n.Kind == graph.Source {
			ranks[n.Topic] = max(ranks[n.Topic], countSources(plan, n, map[int]bool{}))
		}
	}
	for _, reached := range slices.Compact(slices.Sorted(maps.Values(ranks))) {
		var deferred []string
		for topic, rank := range ranks {
			if rank > reached {
				deferred = append(deferred, topic)
			}
		}
		rounds = append(rounds, deferred)
	}
	return rounds
}

// countSources counts the sources at or upstream of n, across topics.
func countSources(plan *graph.Plan, n *graph.Node, visited map[int]bool) (count int) {
	if visited[n.ID] {
		return 0
	}
	visited[n.ID] = true
	upstream := slices.Clone(n.Parents)
	switch n.Kind {
	case graph.RepartitionSource:
		upstream = append(upstream, n.Twin)
	case graph.Source:
		count++
		for _, sink := range plan.Nodes {
			if sink.Kind == graph.Sink && (sink.Topic == n.Topic || sink.Topic == "") { // Route may write any topic
				upstream = append(upstream, sink)
			}
		}
	}
	for _, parent := range upstream {
		count += countSources(plan, parent, visited)
	}
	return count
}
