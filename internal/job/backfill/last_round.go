package backfill

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// lastRound brings the side run to the very position of the stopped application. untilMs is as for Merge.
func (r *Run) lastRound(ctx context.Context, untilMs int64) error {
	pos, _, err := r.advance(ctx, untilMs != 0)
	if err == nil {
		err = r.stopWaiting(ctx, pos, untilMs)
	}
	if err != nil {
		return err
	}
	return r.completeRound(ctx, pos, 0)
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
