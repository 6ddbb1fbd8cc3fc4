package graph

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// Groupings returns the GroupBy operators of a sub-topology that flow.GroupMarks can check. revisions has the last backfill of each store.
//
// SQL needs no marks, because its expressions are compared before a release starts. A side run writes none, because their ID depends on
// the epoch that begins after it.
func (p *Plan) Groupings(sub *Sub, history flow.History, revisions map[string]int) (list []*flow.Grouping) {
	if p.Slice != nil {
		return nil
	}
	for _, n := range p.Nodes {
		if !n.Regroups || p.SubOf(n) != sub {
			continue
		}
		stores := filter(p.Nodes, func(store *Node) bool {
			return store.Kind == Stateful && p.SQL.StatementOf(store) == nil && slices.Contains(store.upstreamToStores(), n)
		})
		if table := n.onlyTable(); table != nil && len(stores) > 0 {
			list = append(list, &flow.Grouping{
				Table: table.ID, Node: n.ID, ID: history.GroupingID(stableNames(stores)),
				Refuse: func(cause string) error { return refuseRegrouping(n, cause, stores, revisions) },
			})
		}
	}
	return list
}

// onlyTable returns the table without windows from which n derives each row of its input, or nil if there is a join in between. A joined
// row has no store, and a hash on one side would be outdated once an earlier version of Weir has changed the other.
func (n *Node) onlyTable() *Node {
	for n.Kind != Stateful && len(n.Parents) == 1 {
		n = n.Parents[0]
	}
	if n.Kind != Stateful || n.ClosesRows() {
		return nil
	}
	return n
}

func refuseRegrouping(n *Node, cause string, stores []*Node, revisions map[string]int) error {
	var calls []string
	for _, store := range stores {
		calls = append(calls, fmt.Sprintf("top.Backfill(%q, %d)", store.Declared(), max(store.Backfill.Revision, revisions[store.Name])+1))
	}
	return errclass.Refused(fmt.Errorf("%s: a function between the table and this GroupBy has changed, so its aggregates would be wrong: "+
		`%s; declare %s and run "streamrun deploy"`, n.Where, cause, strings.Join(calls, " and ")))
}
