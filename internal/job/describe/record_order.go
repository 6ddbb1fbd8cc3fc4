package describe

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

func orderDependents(p *graph.Plan, s *graph.Sub) (ids []int) {
	for _, n := range p.OrderDependents(s) {
		ids = append(ids, n.ID)
	}
	return ids
}

// writeOrder lists the sub-topologies that depend on the order of records, and the sinks that lose it.
func (t *Topology) writeOrder(w io.Writer) {
	var lines, sinks []string
	for _, s := range t.Subs {
		var dependents []string
		for _, o := range s.Operators {
			if slices.Contains(s.Ordered, o.ID) {
				dependents = append(dependents, title(o))
			}
			if o.Rekeyed {
				sinks = append(sinks, rekeyedNote(o))
			}
		}
		if len(dependents) > 0 {
			lines = append(lines, fmt.Sprintf("sub-topology %d depends on order: %s", s.ID, strings.Join(dependents, ", ")))
		}
	}
	if lines = append(lines, sinks...); len(lines) > 0 {
		fmt.Fprintf(w, "\norder of records\n  %s\n", strings.Join(lines, "\n  "))
	}
}

func rekeyedNote(sink Operator) string {
	note := fmt.Sprintf("%s (%s) is re-keyed: all tasks write each partition, so on a backlog its readers see late records",
		title(sink), sink.Where)
	if remedy.IsSQL(sink.Where) { // SQL has no statement that repartitions
		return note
	}
	return note + "\n    to keep the order, add a Repartition before it that is partitioned like its topic"
}
