package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/restore"
)

// initialOffset returns the start offset of an input that has no committed offset. The reset policy applies only to a
// first start: if state or internal topics show earlier processing, the offsets were lost and initialOffset fails.
func (w *Worker) initialOffset(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) (int64, error) {
	if err := w.checkFirstStart(ctx, id, in, start, stores); err != nil {
		return 0, err
	}
	for _, n := range w.cfg.Plan.Nodes {
		if n.Kind != graph.Source || n.Topic != in.Topic || n.Reader.From.IsZero() {
			continue
		}
		if added, err := w.isAddedPartition(ctx, in); added || err != nil {
			return start, err
		}
		at, err := w.cfg.Admin.ListOffsetsAfterMilli(ctx, n.Reader.From.UnixMilli(), in.Topic)
		from, err := offsetOf(at, err, in.Topic, in.Partition)
		if err != nil {
			return 0, fmt.Errorf("topic %s, partition %d: cannot find the first offset at or after %v: %w", in.Topic, in.Partition, n.Reader.From, err)
		}
		return from, nil // the end offset if no such record exists yet
	}
	return start, nil
}

// checkFirstStart returns an error if an input without a committed offset appears to have been processed before.
func (w *Worker) checkFirstStart(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) error {
	isNew := w.cfg.Layout.Added[in.Topic]
	if !isNew && w.isPatternSource(in.Topic) {
		var err error
		if isNew, err = w.otherInputsCommitted(ctx, id, in); err != nil {
			return err
		}
	}
	if isNew {
		return w.checkNewInput(ctx, id, in, stores)
	}
	evidence, err := w.evidenceOfProcessing(ctx, id, in, start, stores)
	if err != nil || evidence == "" {
		return err
	}
	return fmt.Errorf("group %s has no committed offset for topic %s, partition %d, but %s: either its offsets were lost "+
		"(brokers expire the offsets of an empty group after offsets.retention.minutes), or another application "+
		"uses the same internal topic name; reset the application to reprocess all input, or rename it",
		w.cfg.Client.Group, in.Topic, in.Partition, evidence)
}

// isPatternSource reports whether a topic is subscribed through a pattern.
func (w *Worker) isPatternSource(topic string) bool {
	return slices.ContainsFunc(w.cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Matched && n.Topic == topic })
}

// otherInputsCommitted reports whether any other input topic of the task has committed offsets. If so, a matching topic
// without offsets is new.
func (w *Worker) otherInputsCommitted(ctx context.Context, id task.ID, in *task.Input) (bool, error) {
	for _, n := range w.cfg.Plan.Subs[id.Sub].Sources {
		if topic := w.cfg.Plan.TopicOf(n); topic != in.Topic {
			if committed, err := w.anyCommitted(ctx, topic); committed || err != nil {
				return committed, err
			}
		}
	}
	return false, nil
}

// checkNewInput verifies that a task with existing state can start on a newly added topic. The task recovers its
// watermark from the committed offsets of its other inputs; without them, closed windows would be emitted again.
func (w *Worker) checkNewInput(ctx context.Context, id task.ID, in *task.Input, stores []restore.Store) error {
	changelog, err := w.nonEmptyChangelog(ctx, in.Partition, stores)
	if err != nil || changelog == "" {
		return err
	}
	for _, other := range task.Inputs(w.cfg.Plan, id, w.cfg.Layout.Partitions) {
		if got, err := w.offsetsOf(ctx, other.Topic); err != nil || got[id.Partition].Offset >= 0 {
			return err
		}
	}
	return fmt.Errorf("topic %s, partition %d and all other inputs of its task are new, but changelog %s holds state, so the "+
		"watermark of that state is unknown; rename the operator to start with empty state, or reset the "+
		"application",
		in.Topic, in.Partition, changelog)
}

// nonEmptyChangelog returns the first changelog topic that has been written to in the partition, or "".
func (w *Worker) nonEmptyChangelog(ctx context.Context, partition int32, stores []restore.Store) (string, error) {
	for _, s := range stores {
		if end, err := w.changelogEnd(ctx, s.Topic, partition); err != nil || end > 0 {
			return s.Topic, err
		}
	}
	return "", nil
}

func (w *Worker) changelogEnd(ctx context.Context, changelog string, partition int32) (int64, error) {
	ends, err := w.cfg.Admin.ListEndOffsets(ctx, changelog)
	end, err := offsetOf(ends, err, changelog, partition)
	if err != nil {
		return 0, fmt.Errorf("cannot read the end offset of changelog %s: %w", changelog, err)
	}
	return end, nil
}

// evidenceOfProcessing describes a sign that an input was processed before. It returns "" if there is none.
func (w *Worker) evidenceOfProcessing(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) (string, error) {
	if in.Internal && start > 0 {
		return "some of its records were already processed", nil
	}
	if log, err := w.nonEmptyChangelog(ctx, in.Partition, stores); err != nil || log != "" {
		return fmt.Sprintf("changelog %s holds state", log), err
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Databases {
		topic := w.cfg.Plan.ChangelogTopic(n)
		if end, err := w.changelogEnd(ctx, topic, in.Partition); err != nil || end > 0 {
			return fmt.Sprintf("the database of %s was written to (its log is topic %s)", n.Name, topic), err
		}
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Repartitions {
		topic := w.cfg.Plan.RepartitionTopic(n)
		ends, err := w.cfg.Admin.ListEndOffsets(ctx, topic)
		if err := cmp.Or(err, ends.Error()); err != nil {
			return "", fmt.Errorf("cannot read the end offsets of repartition topic %s: %w", topic, err)
		}
		hasRecords := false
		ends.Each(func(e kadm.ListedOffset) { hasRecords = hasRecords || e.Offset > 0 })
		if !hasRecords {
			continue
		}
		// On a first start, a faster task may have written these records. It would have committed its start offset
		// beforehand.
		if committed, err := w.anyCommitted(ctx, in.Topic); committed || err != nil {
			return "", err
		}
		return fmt.Sprintf("repartition topic %s holds records", topic), nil
	}
	return "", nil
}

// anyCommitted reports whether any partition of a topic has a committed offset.
func (w *Worker) anyCommitted(ctx context.Context, topic string) (bool, error) {
	got, err := w.offsetsOf(ctx, topic)
	for _, o := range got {
		if o.Offset >= 0 {
			return true, err
		}
	}
	return false, err
}

// isAddedPartition reports whether a partition was added after the app began to consume its topic. All of its records
// are then newer than the original start position and must be read.
func (w *Worker) isAddedPartition(ctx context.Context, in *task.Input) (bool, error) {
	got, err := w.offsetsOf(ctx, in.Topic)
	for _, o := range got {
		if o.Offset >= 0 && o.Meta.Partitions > 0 && o.Meta.Partitions <= in.Partition {
			return true, err
		}
	}
	return false, err
}

// offsetsOf returns the committed offsets of all partitions of a topic.
func (w *Worker) offsetsOf(ctx context.Context, topic string) (map[int32]checkpoint.Offset, error) {
	var all []int32
	for p := range w.cfg.Layout.Partitions(topic) {
		all = append(all, p)
	}
	got, err := client.Committed(ctx, w.cfg.Asker, w.cfg.Catalog, w.cfg.Client.Group, map[string][]int32{topic: all})
	return got[topic], err
}

// offsetOf extracts one partition's offset from the result of a ListOffsets call.
func offsetOf(listed kadm.ListedOffsets, err error, topic string, partition int32) (int64, error) {
	o, ok := listed.Lookup(topic, partition)
	switch {
	case err != nil:
		return 0, err
	case !ok:
		return 0, kerr.UnknownTopicOrPartition
	}
	return o.Offset, o.Err
}
