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

// beginning is where an input begins of which nothing was committed: the reset
// policy is for the very first start only. Where there is state already, or
// records are there or gone that only processing explains, offsets were lost.
func (w *Worker) beginning(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) (int64, error) {
	if err := w.mayBegin(ctx, id, in, start, stores); err != nil {
		return 0, err
	}
	for _, n := range w.cfg.Plan.Nodes {
		if n.Kind != graph.Source || n.Topic != in.Topic || n.Reader.From.IsZero() {
			continue
		}
		if added, err := w.added(ctx, in); added || err != nil {
			return start, err
		}
		at, err := w.cfg.Admin.ListOffsetsAfterMilli(ctx, n.Reader.From.UnixMilli(), in.Topic)
		from, err := offsetOf(at, err, in.Topic, in.Partition)
		if err != nil {
			return 0, fmt.Errorf("topic %s, partition %d: cannot find the first record from %v: %w", in.Topic, in.Partition, n.Reader.From, err)
		}
		return from, nil // the end, if there is none yet
	}
	return start, nil
}

// mayBegin returns an error unless an input of which nothing was committed is new.
func (w *Worker) mayBegin(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) error {
	joins := w.cfg.Layout.Added[in.Topic]
	if !joins && w.matched(in.Topic) {
		var err error
		if joins, err = w.othersBegan(ctx, id, in); err != nil {
			return err
		}
	}
	if joins {
		return w.readable(ctx, id, in, stores)
	}
	what, err := w.worked(ctx, id, in, start, stores)
	if err != nil || what == "" {
		return err
	}
	return fmt.Errorf("group %s has no committed offset for topic %s, partition %d, but %s: its offsets were lost (brokers forget "+
		"them after offsets.retention.minutes without members), or the topic is another application's whose names make the same; reset "+
		"the application to process everything again, or name it differently",
		w.cfg.Client.Group, in.Topic, in.Partition, what)
}

// matched reports whether a topic is read since a pattern matches it.
func (w *Worker) matched(topic string) bool {
	return slices.ContainsFunc(w.cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Matched && n.Topic == topic })
}

// othersBegan reports whether other topics that a task reads have offsets: one that a pattern has found since is new, and
// need not have any.
func (w *Worker) othersBegan(ctx context.Context, id task.ID, in *task.Input) (bool, error) {
	for _, n := range w.cfg.Plan.Subs[id.Sub].Sources {
		if topic := w.cfg.Plan.TopicOf(n); topic != in.Topic {
			if began, err := w.anyCommitted(ctx, topic); began || err != nil {
				return began, err
			}
		}
	}
	return false, nil
}

// readable returns an error unless a topic that the app has not read before can be read
// by a task whose stores hold something: how far event time has come, the offsets of
// its other inputs say. Without them, windows that are closed would close again.
func (w *Worker) readable(ctx context.Context, id task.ID, in *task.Input, stores []restore.Store) error {
	full, err := w.full(ctx, in.Partition, stores)
	if err != nil || full == "" {
		return err
	}
	for _, other := range task.Inputs(w.cfg.Plan, id, w.cfg.Layout.Partitions) {
		if got, err := w.offsetsOf(ctx, other.Topic); err != nil || got[id.Partition].Offset >= 0 {
			return err
		}
	}
	return fmt.Errorf("topic %s, partition %d, was not read before, nor was any other that leads to the same stores, and changelog "+
		"%s holds state: how far event time had come for it is not known; give the operator another name, with which it starts empty, "+
		"or reset the application",
		in.Topic, in.Partition, full)
}

// full returns a changelog that holds something; none if all are empty.
func (w *Worker) full(ctx context.Context, partition int32, stores []restore.Store) (string, error) {
	for _, s := range stores {
		if end, err := w.endOf(ctx, s.Topic, partition); err != nil || end > 0 {
			return s.Topic, err
		}
	}
	return "", nil
}

func (w *Worker) endOf(ctx context.Context, changelog string, partition int32) (int64, error) {
	ends, err := w.cfg.Admin.ListEndOffsets(ctx, changelog)
	end, err := offsetOf(ends, err, changelog, partition)
	if err != nil {
		return 0, fmt.Errorf("cannot read the end of changelog %s: %w", changelog, err)
	}
	return end, nil
}

// worked says what shows that an input was processed before; it is empty if
// nothing does.
func (w *Worker) worked(ctx context.Context, id task.ID, in *task.Input, start int64, stores []restore.Store) (string, error) {
	if in.Internal && start > 0 {
		return "records of it were processed", nil
	}
	if log, err := w.full(ctx, in.Partition, stores); err != nil || log != "" {
		return fmt.Sprintf("changelog %s holds state", log), err
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Databases {
		topic := w.cfg.Plan.ChangelogTopic(n)
		if end, err := w.endOf(ctx, topic, in.Partition); err != nil || end > 0 {
			return fmt.Sprintf("the database of %s was written to (its log is topic %s)", n.Name, topic), err
		}
	}
	for _, n := range w.cfg.Plan.Subs[id.Sub].Repartitions {
		topic := w.cfg.Plan.RepartitionTopic(n)
		ends, err := w.cfg.Admin.ListEndOffsets(ctx, topic)
		if err := cmp.Or(err, ends.Error()); err != nil {
			return "", fmt.Errorf("cannot read the end of repartition topic %s: %w", topic, err)
		}
		holds := false
		ends.Each(func(e kadm.ListedOffset) { holds = holds || e.Offset > 0 })
		if !holds {
			continue
		}
		// Other tasks of a first start may be quicker than this one. But each
		// commits where it begins before it writes.
		if began, err := w.anyCommitted(ctx, in.Topic); began || err != nil {
			return "", err
		}
		return fmt.Sprintf("repartition topic %s holds records", topic), nil
	}
	return "", nil
}

// anyCommitted reports whether an offset of any partition of a topic is
// committed.
func (w *Worker) anyCommitted(ctx context.Context, topic string) (bool, error) {
	got, err := w.offsetsOf(ctx, topic)
	for _, o := range got {
		if o.Offset >= 0 {
			return true, err
		}
	}
	return false, err
}

// added reports whether a partition was added to its topic when others of it had
// been read: all that it holds came after what they began with.
func (w *Worker) added(ctx context.Context, in *task.Input) (bool, error) {
	got, err := w.offsetsOf(ctx, in.Topic)
	for _, o := range got {
		if o.Offset >= 0 && o.Meta.Partitions > 0 && o.Meta.Partitions <= in.Partition {
			return true, err
		}
	}
	return false, err
}

// offsetsOf returns what is committed of a topic's partitions.
func (w *Worker) offsetsOf(ctx context.Context, topic string) (map[int32]checkpoint.Offset, error) {
	var all []int32
	for p := range w.cfg.Layout.Partitions(topic) {
		all = append(all, p)
	}
	got, err := client.Committed(ctx, w.cfg.Asker, w.cfg.Catalog, w.cfg.Client.Group, map[string][]int32{topic: all})
	return got[topic], err
}

// offsetOf takes one offset out of an answer, in which it may be missing, or an
// error.
func offsetOf(answer kadm.ListedOffsets, err error, topic string, partition int32) (int64, error) {
	o, ok := answer.Lookup(topic, partition)
	switch {
	case err != nil:
		return 0, err
	case !ok:
		return 0, kerr.UnknownTopicOrPartition
	}
	return o.Offset, o.Err
}
