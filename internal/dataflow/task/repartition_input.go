package task

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// A laneReader is the part of an Input that reads format 2 of a repartition topic.
type laneReader struct {
	lanes     *repartition.Lanes // nil until the task or a writer uses that format
	isOrdered bool               // see graph.Node.Ordered
	fromLanes int64              // the number of records that were processed from lanes
	isCapped  bool               // the task has a lower watermark than the input; see Task.followLanes

	followsDeadlines bool  // see graph.Node.FollowsDeadlines
	writerBound      int64 // see graph.Plan.WriterBound

	rereadEpoch int32 // the committed repartition.Position.ReadEpoch
}

// laneLookahead is the number of records that an input sorts into lanes without waiting for any. That orders most of the live records that
// were fetched together. Beyond it, records stay in the queue, whose length limits fetching.
const laneLookahead = 256

// hasWithheld reports whether the input has read records or a watermark that the task has yet to receive.
func (l *laneReader) hasWithheld() bool { return l.isCapped || l.lanes.Len() > 0 }

func (in *Input) unprocessed() int { return in.Queued() + in.lanes.Len() }

// needsLanes reports whether a record of a repartition topic shows that its writer keeps the order.
func (l *laneReader) needsLanes(r *kgo.Record) bool {
	return repartition.IsStamped(r) || l.isOrdered && flow.IsWatermarkRecord(r.Headers) && repartition.IsOrderedProgress(r.Value)
}

func (in *Input) canFillLanes() bool {
	return in.lanes != nil && in.Queued() > 0 && !in.lanes.HasRefused()
}

// fillLanes moves some records from the queue to the lanes. Watermarks are applied as they are read, ahead of the records before them.
// That is safe because Input.Watermark does not exceed the stamp of any lane's first record.
func (in *Input) fillLanes() error {
	for range min(in.Queued(), laneLookahead) {
		switch r := in.peek(); {
		case r.Attrs.IsControl():
		case flow.IsWatermarkRecord(r.Headers):
			if err := in.writers.Apply(r); err != nil {
				return err
			}
		default:
			taken, err := in.lanes.Add(r)
			if err != nil {
				return fmt.Errorf("%s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
			if !taken {
				return nil
			}
		}
		in.pop().Recycle()
		if in.lanes.IsFull() {
			break
		}
	}
	return nil
}

// newWriters returns the writers of the topic that source reads. committed is the reader's watermark.
func newWriters(cfg *Config, source *graph.Node, committed int64) *repartition.Writers {
	plan, topic := cfg.Plan, cfg.Plan.TopicOf(source)
	sub, tasks := plan.Writer(source), cfg.Upstream(topic)
	differs := func(n *graph.Node) bool {
		return !n.LookupOnly && (n.Kind != graph.RepartitionSource || cfg.Partitions(plan.TopicOf(n)) != tasks)
	}
	writers := repartition.WritersConfig{
		Count: tasks, CountVaries: plan.ReadsPattern(sub), IsOrdered: source.Ordered, IdleTimeout: plan.IdleTimeout(source),
		Watermark: committed, CountsIdle: !slices.ContainsFunc(sub.Sources, differs),
	}
	if cfg.RunStart != nil {
		writers.RunStart = cfg.RunStart(topic, cfg.ID.Partition)
	}
	return repartition.NewWriters(writers)
}
