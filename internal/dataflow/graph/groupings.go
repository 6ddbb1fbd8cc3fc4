package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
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
		dropsHashes := slices.ContainsFunc(stores, func(store *Node) bool { return slices.Contains(p.Dropped, p.groupHashesOf(store)) })
		if table := n.onlyTable(); table != nil && len(stores) > 0 && !dropsHashes {
			list = append(list, &flow.Grouping{
				Table: table.ID, Node: n.ID, ID: history.GroupingID(stableNames(stores)),
				Refuse: func(cause string) error { return p.refuseRegrouping(n, cause, stores, revisions) },
			})
		}
	}
	return list
}

// groupHashesOf returns the entry of Plan.Dropped that turns off the marks for an aggregate. A backfill needs drained repartition topics,
// and a job that the marks have stopped cannot drain them.
func (p *Plan) groupHashesOf(store *Node) string {
	return p.ResultOf(store).Declared() + ":group-hashes"
}

// onlyTable returns the table without windows from which n derives each row of its input, or nil if there is a join in between. A joined
// row has no store, and a hash on one side would be outdated by a change of the other.
func (n *Node) onlyTable() *Node {
	for n.Kind != Stateful && len(n.Parents) == 1 {
		n = n.Parents[0]
	}
	if n.Kind != Stateful || n.ClosesRows() {
		return nil
	}
	return n
}

func (p *Plan) refuseRegrouping(n *Node, cause string, stores []*Node, revisions map[string]int) error {
	var calls remedy.All
	for _, store := range stores {
		store = p.ResultOf(store)
		calls = append(calls, remedy.BackfillCall.With(store.Declared(), max(store.Backfill.Revision, revisions[store.Name])+1))
	}
	problem := remedy.Problem{
		Subject: p.ResultOf(stores[0]).Declared(),
		Cause:   fmt.Sprintf("%s: this GroupBy or a function before it has changed, so its results would be wrong: %s", n.Where, cause),
	}
	problem.Advise(remedy.Backfill.With(calls))
	problem.Advise(remedy.RunUntilBackfill.With(p.groupHashesOf(stores[0])).For("if that deployment is refused for unprocessed records"))
	return errclass.Refused(problem)
}
