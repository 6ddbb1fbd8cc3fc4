package backfill

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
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

// isNew reports whether an input is a merged source that the application does not read.
func (r *Run) isNew(pos *position, in input) bool { return r.merged[in.node] && !pos.isRead(in.Topic) }

// stopWaiting lets the side run process the records up to the last position without waiting for any beyond it.
//
// If records are left that must follow one beyond the position, it refuses unless a drain has stopped the sources at untilMs. After that,
// only a record with a wrong or old time can be in the way, and another cut would be no better.
//
// A new source need not reach its end. It stays where the order has brought it, because the new release would otherwise look up rows from
// the future.
func (r *Run) stopWaiting(ctx context.Context, pos *position, untilMs int64) (err error) {
	switch {
	case len(r.merged) == 0:
		return nil
	case untilMs == 0:
		err = r.checkNoneWaits(ctx, pos)
	default:
		err = r.alignNewSources(ctx, pos, untilMs)
	}
	if err != nil {
		return err
	}
	now := r.pacer.read()
	r.pacer.move(func(in input, l *task.Limit) {
		if l.IsProvisional, l.NeedsTimes, l.OrderTime = false, false, 0; r.isNew(pos, in) {
			l.Offset = now.positions[in].Processed
		}
	})
	return r.settle(ctx)
}

// checkNoneWaits fails if a record that the stopped application has read, or one in a repartition topic, still waits for its turn.
func (r *Run) checkNoneWaits(ctx context.Context, pos *position) error {
	ends, err := r.repartitionEnds(ctx)
	if err != nil {
		return err
	}
	isComplete := r.pacer.read().hasProcessed(func(in input) int64 {
		if in.node.Kind == graph.Source && !r.isNew(pos, in) {
			return pos.limitOf(in.TopicPartition)
		}
		return ends[in.TopicPartition]
	})
	if isComplete {
		return nil
	}
	return fmt.Errorf("the backfill cannot keep the order of its records, because application %s has stopped with its source "+
		"partitions at different times; %s", r.topics.Plan.App, remedy.RunToDrain.In(r.topics.Plan.Language()))
}

// alignNewSources reads the new sources up to the time at which the application has stopped. It takes several steps if the tasks have yet
// to fetch the records that tell that time.
func (r *Run) alignNewSources(ctx context.Context, pos *position, untilMs int64) error {
	r.pacer.move(func(in input, l *task.Limit) {
		l.Promise, l.NeedsTimes = eventtime.Infinite, r.merged[in.node] && !r.isNew(pos, in)
	})
	indirect := r.SourcesToAlign(&inventory.Outline{})
	for hasRisen := true; hasRisen; {
		if err := r.settle(ctx); err != nil {
			return err
		}
		now, times := r.pacer.read(), map[input]int64{}
		ofAll := r.stopTime(pos, now, r.pacer.inputs, untilMs)
		for _, inputs := range r.pacer.byTask {
			ofTask := r.stopTime(pos, now, inputs, untilMs) // tasks that exchange no records may have different lags
			for _, in := range inputs {
				if times[in] = ofTask; slices.Contains(indirect, in.Topic) {
					times[in] = ofAll
				}
			}
		}
		hasRisen = false
		r.pacer.move(func(in input, l *task.Limit) {
			if r.isNew(pos, in) && times[in] > l.OrderTime {
				l.OrderTime, hasRisen = times[in], true
			}
		})
	}
	return nil
}

// stopTime returns a time between the last record that the application has read from some inputs and the first that it has not. If one
// wrong time has swapped these two, the one nearer to untilMs is to be believed. So it is the median of the three.
func (r *Run) stopTime(pos *position, now reading, inputs []input, untilMs int64) int64 {
	last, next := eventtime.None, eventtime.Infinite
	for _, in := range inputs {
		if at := now.positions[in]; r.merged[in.node] && !r.isNew(pos, in) {
			last, next = max(last, at.Before), min(next, at.Beyond)
		}
	}
	return min(max(untilMs, min(last, next)), max(last, next))
}

// warnOfDisorder logs the records that this process has handled out of order.
func (r *Run) warnOfDisorder() {
	if n := r.pacer.outOfOrder.Swap(0); n > 0 {
		r.job.Log.Warn("the backfill has processed records out of order, so a replay may give other results", "records", n,
			"hint", "set order-wait above the time that records take from their event time to Kafka, and raise the revision of "+
				"Backfill to repeat it; docs/concepts/order.md lists the other causes")
	}
}
