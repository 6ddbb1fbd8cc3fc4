package task

import (
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// A laneReader is the part of an Input that reads format 2 of a repartition topic.
type laneReader struct {
	lanes     *repartition.Lanes // nil until the task or a writer uses that format
	isOrdered bool               // see graph.Node.Ordered
	fromLanes int64              // the number of records that were processed from lanes
	isCapped  bool               // the task has a lower watermark than the input; see Task.followLanes

	followsDeadlines bool  // see graph.Node.FollowsDeadlines
	writerBound      int64 // see graph.Plan.WriterBound

	currentFrom  int64 // the end offset when the task opened; MaxInt64 after an interruption, until a request follows
	currentAfter int64 // see OrderConfig.AssignedAt
	rereadEpoch  int32 // the committed repartition.Position.ReadEpoch
}

// laneLookahead is the number of records that an input sorts into lanes without waiting for any. That orders most of the live records that
// were fetched together. Beyond it, records stay in the queue, whose length limits fetching.
const laneLookahead = 256

// isCurrent reports whether a watermark record was written after any outage that ended when the task opened. The offset alone would do, but
// each task that opens later than its writers would then have to request their reports.
func (l *laneReader) isCurrent(r *kgo.Record) bool {
	return r.Offset >= l.currentFrom || l.currentAfter != 0 && r.Timestamp.UnixMilli() > l.currentAfter
}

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
			if err := in.applyWatermarkRecord(r); err != nil {
				return err
			}
		default:
			stamp, taken, err := in.lanes.Add(r)
			if err != nil {
				return fmt.Errorf("%s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
			if stamp.Watermark != watermark.None {
				in.up.raise(stamp.Writer, stamp.Watermark)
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

// progressBuffers is shared by all inputs, because a buffer for each would take memory for each pair of a writer and a reader.
var progressBuffers = sync.Pool{New: func() any { return new([]repartition.Progress) }}

// applyWatermarkRecord updates the progress of upstream tasks from a watermark record.
func (in *Input) applyWatermarkRecord(r *kgo.Record) error {
	buffer := progressBuffers.Get().(*[]repartition.Progress)
	defer progressBuffers.Put(buffer)
	record, err := repartition.ParseProgress(r.Value, *buffer)
	*buffer = record.Writers
	if err == nil && record.Occasion != repartition.Request {
		record.Writers, err = in.applyReport(r, record.Writers)
	}
	if err != nil {
		return fmt.Errorf("%s, partition %d, offset %d: invalid watermark record (expecting %d upstream tasks): %w",
			r.Topic, r.Partition, r.Offset, in.up.tasks, err)
	}
	if record.Occasion == repartition.Request && in.isCurrent(r) { // then so are the answers, whatever the clocks of their writers
		in.currentFrom = min(in.currentFrom, r.Offset)
	}
	in.reports.note(record, !in.isOrdered || in.isCurrent(r))
	return nil
}

// applyReport returns the entries that it has not ignored.
func (in *Input) applyReport(r *kgo.Record, entries []repartition.Progress) ([]repartition.Progress, error) {
	if err := in.backlog.observe(r, entries); err != nil {
		return nil, err
	}
	if r.Offset < in.runStart {
		entries = slices.DeleteFunc(entries, func(p repartition.Progress) bool { return p.Watermark == watermark.Infinite })
	}
	if err := in.up.apply(entries, r.Timestamp.UnixMilli()); err != nil {
		return nil, err
	}
	isCurrent := in.isCurrent(r)
	for _, p := range entries {
		if in.lanes != nil && p.Task < in.up.tasks {
			in.lanes.Report(p, isCurrent)
		}
	}
	return entries, nil
}
