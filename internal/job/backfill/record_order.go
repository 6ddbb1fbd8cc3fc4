package backfill

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// currentRowSources returns the sources of the slice that each round reads before the others; see loadCurrentRows.
func (r *Run) currentRowSources() map[*graph.Node]bool {
	first := map[*graph.Node]bool{}
	for _, n := range r.slice.Nodes {
		whole := r.slice.Slice.Tables[n.ID]
		if whole == nil {
			whole = r.topics.Plan.Nodes[n.ID]
		}
		if n.Kind == graph.Source && r.selection.LoadsCurrentRows(whole) {
			first[n] = true
		}
	}
	return first
}

// waiveOrderOfCurrentRows takes the tables of CurrentRows out of the order of the tasks that also read a stream. Otherwise each old record
// would count as out of order, and would go downstream with the order time of the newest row.
func (r *Run) waiveOrderOfCurrentRows() {
	first := r.currentRowSources()
	isReplayed := func(in *graph.Node) bool {
		return slices.ContainsFunc(r.slice.Upstream(in), func(up *graph.Node) bool { return up.Kind == graph.Source && !first[up] })
	}
	for _, sub := range r.slice.Subs {
		if !slices.ContainsFunc(sub.Sources, isReplayed) {
			continue
		}
		for _, in := range sub.Sources {
			in.OrderWaived = in.OrderWaived || !isReplayed(in)
		}
	}
}

// warnOfDisorder logs the records that this process has handled out of order. A round ends at the offsets of the application, which are not
// all of the same time, so the next round can bring records whose place has passed.
func (r *Run) warnOfDisorder() {
	if n := r.pacer.outOfOrder.Swap(0); n > 0 {
		r.job.Log.Warn("the backfill has processed records out of order, so a replay may give other results", "records", n,
			"hint", "a backfill reads in rounds, each as far as the deployed release has read, and orders records only within a "+
				"round; to repeat it in order, raise the revision of Backfill, and deploy while the job has no lag; "+
				"docs/concepts/order.md lists the other causes")
	}
}
