package describe

import (
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

func combinesFor(p *graph.Plan, sink *graph.Node) string {
	if sink.Combined == nil {
		return ""
	}
	return p.Nodes[sink.Combined.Node].Declared()
}

// writeCombining says for each repartition before an aggregation whether it sends partial aggregates, or why not.
func (t *Topology) writeCombining(w io.Writer) {
	var lines []string
	for _, s := range t.Subs {
		for _, o := range s.Operators {
			switch {
			case o.CombinesFor != "":
				lines = append(lines, fmt.Sprintf("%s sends partial aggregates of %s", title(o), o.CombinesFor))
			case o.NotCombined != "":
				lines = append(lines, fmt.Sprintf("%s sends each record: %s", title(o), o.NotCombined))
			}
		}
	}
	if len(lines) > 0 {
		fmt.Fprintf(w, "\ncombining (under exactly-once)\n  %s\n", strings.Join(lines, "\n  "))
	}
}
