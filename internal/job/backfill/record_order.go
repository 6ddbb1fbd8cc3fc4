package backfill

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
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

// mergedBy returns the sources whose records the tasks of a sub-topology put in order, if those come from several partitions. The copy of
// a changelog and a table of CurrentRows have no place in that order.
func (r *Run) mergedBy(sub *graph.Sub) (sources []*graph.Node) {
	if !sub.Ordered {
		return nil
	}
	first, partitions := r.currentRowSources(), int32(0)
	for _, in := range sub.Sources {
		if in.OrderWaived || in.Kind == graph.RepartitionSource && !in.Ordered {
			continue
		}
		for _, n := range r.slice.Upstream(in) {
			if n.Kind != graph.Source || r.isCopy(n) || first[n] || n.ServesEdits() || slices.Contains(sources, n) {
				continue
			}
			if sources, partitions = append(sources, n), partitions+1; n != in {
				partitions += r.layout.Partitions(n.Topic) - 1
			}
		}
	}
	if partitions < 2 {
		return nil
	}
	return sources
}

// mergedSources returns the results of mergedBy for the whole slice.
func (r *Run) mergedSources() map[*graph.Node]bool {
	merged := map[*graph.Node]bool{}
	for _, sub := range r.slice.Subs {
		for _, n := range r.mergedBy(sub) {
			merged[n] = true
		}
	}
	return merged
}

// SourcesToAlign returns the topics that the application must stop reading at one order time, because the side run merges them and has to
// stop where the application does. That needs no step if the same tasks read them all directly in both. deployed may be nil.
func (r *Run) SourcesToAlign(deployed *inventory.Outline) (topics []string) {
	for _, sub := range r.slice.Subs {
		var merged []string
		isDirect := true
		for _, n := range r.mergedBy(sub) {
			merged, isDirect = append(merged, n.Topic), isDirect && slices.Contains(sub.Sources, n)
		}
		if !isDirect || deployed == nil || countReaders(deployed, merged) > 1 {
			topics = append(topics, merged...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// countReaders returns the number of sub-topologies that read any of the topics.
func countReaders(outline *inventory.Outline, topics []string) (n int) {
	for _, sub := range outline.Subs {
		if slices.ContainsFunc(sub.Inputs, func(topic string) bool { return slices.Contains(topics, topic) }) {
			n++
		}
	}
	return n
}

// passMargin is the time for the application to commit the records that others wait for, beyond OrderWait.
const passMargin = 2 * time.Second

// pass makes the selected inputs process their records: a source up to a position, and a repartition topic up to its present end. The
// latest of those wait for records beyond the position, so it follows the application further. It reports false if that has not got there
// within patience, as when one partition has lag.
func (r *Run) pass(ctx context.Context, pos *position, patience time.Duration, selected func(input) bool) (bool, error) {
	if !r.pacer.read().isProvisional {
		return true, nil
	}
	ends, err := r.repartitionEnds(ctx)
	if err != nil {
		return false, err
	}
	target := func(in input) int64 {
		switch {
		case !selected(in):
			return 0
		case in.node.Kind == graph.Source:
			return pos.limitOf(in.TopicPartition)
		}
		return ends[in.TopicPartition]
	}
	deadline := time.Now().Add(patience)
	for latest := pos; !r.pacer.read().hasProcessed(target); {
		if patience == 0 || latest.at.After(deadline) {
			return false, nil
		}
		if err := sleep.For(ctx, passMargin/10); err != nil {
			return false, err
		}
		if latest, _, err = r.advance(ctx, false); err != nil {
			return false, err
		}
	}
	return true, nil
}

// warnOfDisorder logs the records that this process has handled out of order.
func (r *Run) warnOfDisorder() {
	if n := r.pacer.outOfOrder.Swap(0); n > 0 {
		r.job.Log.Warn("the backfill has processed records out of order, so a replay may give other results", "records", n,
			"hint", "set order-wait above the time that records take from their event time to Kafka, and raise the revision of "+
				"Backfill to repeat it; docs/concepts/order.md lists the other causes")
	}
}
