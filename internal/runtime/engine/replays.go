package engine

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// warnOfReplays warns of operators that find duplicates for a shorter time than
// records can be replayed, from a source or from the dead letters on the way:
// what comes again later than that is late, also if it never passed before.
func warnOfReplays(p *graph.Plan, topic func(name string) *flow.Topic, log *slog.Logger) {
	for _, n := range p.Nodes {
		if n.Horizon == 0 {
			continue
		}
		seen := map[string]bool{}
		for _, up := range p.Upstream(n) {
			for _, name := range replayed(up) {
				t := topic(name)
				if t == nil || seen[name] || t.Keeps <= n.Horizon {
					continue
				}
				seen[name] = true
				log.Warn("an operator can tell duplicates for less time than a topic keeps records; what is replayed from it later "+
					"is dropped as late, whether it was seen or not: give the operator as much time, or the topic less",
					"operator", n.Name, "within", time.Duration(n.Horizon)*time.Millisecond, "topic", name, "retention", kept(t))
			}
		}
	}
}

// replayed are the topics out of which records can come to a node once more.
func replayed(n *graph.Node) (names []string) {
	if n.Kind == graph.Source {
		names = append(names, n.Topic)
	}
	if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
		names = append(names, n.Policy.Topic)
	}
	return names
}

func kept(t *flow.Topic) string {
	if t.Keeps == flow.Forever {
		return "for ever"
	}
	return (time.Duration(t.Keeps) * time.Millisecond).String()
}
