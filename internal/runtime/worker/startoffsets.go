package worker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/coalesce"
	"github.com/weirstream/weir/watermark"
)

// startOffsets determines where a task resumes each input, and detects lost offsets and lost records. The goroutines that open tasks
// use it concurrently, and share its requests; see taskManager.open.
type startOffsets struct {
	cfg     *Config
	commits *client.SharedCommits
	logs    *client.SharedOffsets

	// Requests about whole topics, which only an input without a committed offset needs.
	topicCommits coalesce.Group[string, map[int32]checkpoint.Offset]
	topicWritten coalesce.Group[string, bool]
	firstOffsets coalesce.Group[*graph.Node, kadm.ListedOffsets]
}

func newStartOffsets(cfg *Config) *startOffsets {
	return &startOffsets{
		cfg: cfg, logs: &client.SharedOffsets{Client: cfg.AdminClient},
		commits: &client.SharedCommits{Client: cfg.AdminClient, Catalog: cfg.Catalog, Group: cfg.Client.Group, Log: cfg.Log},
	}
}

// resolve determines and validates the start offset of each input of a task, and stores the offsets in o.
func (s *startOffsets) resolve(ctx context.Context, id task.ID, o *openResult, stores []changelog.Store) error {
	inputs := task.Inputs(s.cfg.Plan, id, s.cfg.Layout.Partitions)
	var parts []client.TopicPartition
	for _, in := range inputs {
		parts = append(parts, client.Partition(in.Topic, in.Partition))
	}
	got, err := s.commits.Stable(ctx, parts...)
	if err != nil {
		return err
	}
	truncated, err := s.findTruncated(ctx, got)
	if err != nil {
		return err
	}
	starts, err := s.logs.LogStarts(ctx, parts...)
	if err != nil {
		return err
	}
	ends, err := s.logs.LastStable(ctx, parts...)
	if err != nil {
		return err
	}
	for i, in := range inputs {
		at, start, end := got[i], starts[i], ends[i]
		topic := s.cfg.Catalog.ID(in.Topic)
		recreated := at.Offset >= 0 && at.Meta.Partitions > 0 && client.Recreated(at.Meta.Topic, topic)
		if from, ok := truncated.Lookup(in.Topic, id.Partition); ok && !recreated && s.rewindToDivergence(&at, from, end) {
			o.needsCommit = true
		}
		switch {
		case recreated && s.isPatternSource(in.Topic): // read the new topic from its start, but keep the task's watermark
			at.Offset, at.Epoch, at.Meta.Partition, at.Meta.Partitions = start, -1, watermark.None, 0
			at.Meta.Order = ""
			o.needsCommit = true
		case recreated:
			return fmt.Errorf("consumer group %s: topic %s, partition %d: the topic was deleted and recreated after offset %d "+
				"was committed, so offsets and state refer to records that no longer exist; %s",
				s.cfg.Client.Group, in.Topic, id.Partition, at.Offset, s.restoreOrReset(in, "--sources start"))
		case at.Offset < 0:
			if at.Offset, err = s.initialOffset(ctx, id, in, start, stores); err != nil {
				return err
			}
			if at.Offset > 0 {
				s.warnOfPartialWindows(ctx, in, at.Offset, start)
			}
			o.needsCommit = true
		case at.Offset > end && at.Offset > s.highWatermark(ctx, in):
			return fmt.Errorf("consumer group %s: topic %s, partition %d: committed offset %d is beyond the end of the log: "+
				"the topic was recreated or lost records; %s",
				s.cfg.Client.Group, in.Topic, id.Partition, at.Offset, s.restoreOrReset(in, "--accept-gap"))
		case at.Offset < start:
			return fmt.Errorf("consumer group %s: topic %s, partition %d: committed offset %d is below the log start offset "+
				"%d: records were deleted before they were processed; %s",
				s.cfg.Client.Group, in.Topic, id.Partition, at.Offset, start, s.restoreOrReset(in, "--accept-gap"))
		}
		at.Meta.Topic, at.Meta.Partitions = topic, cmp.Or(at.Meta.Partitions, s.cfg.Layout.Partitions(in.Topic))
		o.offsets = append(o.offsets, at)
		o.ends = append(o.ends, end)
	}
	return nil
}

// restoreOrReset returns the remedies for an offset that no longer fits its topic. flag is what the restore needs for a source.
func (s *startOffsets) restoreOrReset(in *task.Input, flag string) string {
	if s.cfg.Plan.Slice != nil {
		return remedy.RestartBackfill.In(s.cfg.Plan.Language())
	}
	keep := `run "streamrun savepoint take", then "streamrun restore ` + flag + `"`
	if in.Internal {
		keep = `run "streamrun restore" with an earlier savepoint`
	}
	return remedy.Choice("to keep the state, "+keep, "to discard it, reset the application")
}

// highWatermark returns a partition's high watermark, or math.MaxInt64 if the request fails.
func (s *startOffsets) highWatermark(ctx context.Context, in *task.Input) int64 {
	ends, err := s.logs.HighWatermarks(ctx, client.Partition(in.Topic, in.Partition))
	if err != nil {
		return math.MaxInt64
	}
	return ends[0]
}

// initialOffset returns the start offset of an input that has no committed offset. The reset policy applies only to a
// first start: if state or internal topics show earlier processing, the offsets were lost and initialOffset fails.
func (s *startOffsets) initialOffset(
	ctx context.Context, id task.ID, in *task.Input, start int64, stores []changelog.Store,
) (int64, error) {
	if err := s.checkFirstStart(ctx, id, in, start, stores); err != nil {
		return 0, err
	}
	for _, n := range s.cfg.Plan.Nodes {
		if n.Kind != graph.Source || n.Topic != in.Topic || n.Reader.From.IsZero() {
			continue
		}
		if added, err := s.isAddedPartition(ctx, in); added || err != nil {
			return start, err
		}
		at, err := s.firstOffsets.Share(ctx, s.listFirstOffsets, n)
		from, err := offsetOf(at, err, in.Topic, in.Partition)
		if err != nil {
			return 0, fmt.Errorf("topic %s, partition %d: cannot find the first offset at or after %v: %w",
				in.Topic, in.Partition, n.Reader.From, err)
		}
		return from, nil // the end offset if no such record exists yet
	}
	return start, nil
}

func (s *startOffsets) listFirstOffsets(ctx context.Context, source *graph.Node) (kadm.ListedOffsets, error) {
	return s.cfg.Admin.ListOffsetsAfterMilli(ctx, max(source.Reader.From.UnixMilli(), 0), source.Topic)
}

// checkFirstStart returns an error if an input without a committed offset appears to have been processed before.
//
// Other tasks start meanwhile, and each commits its start offsets before it writes. So offsets must be read after the records that they
// are to explain.
func (s *startOffsets) checkFirstStart(ctx context.Context, id task.ID, in *task.Input, start int64, stores []changelog.Store) error {
	if s.cfg.Layout.Added[in.Topic] {
		return s.checkNewInput(ctx, id, in, stores)
	}
	evidence, err := s.evidenceOfProcessing(ctx, id, in, start, stores)
	if err != nil || evidence == "" {
		return err
	}
	if s.isPatternSource(in.Topic) { // it is new if the group has kept the offsets of another topic
		if first, err := s.firstStartedTask(ctx, id, in); err != nil {
			return err
		} else if first != noTask {
			return s.checkNewInput(ctx, id, in, stores)
		}
	}
	return fmt.Errorf("consumer group %s has no committed offset for topic %s, partition %d, but %s: either its offsets were "+
		"lost (brokers expire the offsets of an empty group after offsets.retention.minutes), or another "+
		"application uses the same internal topic name%s", s.cfg.Client.Group, in.Topic, in.Partition, evidence,
		inventory.LostOffsetsRemedies("to reprocess all input, reset the application", "if the name is another application's, rename this one"))
}

// isPatternSource reports whether a topic is subscribed through a pattern.
func (s *startOffsets) isPatternSource(topic string) bool {
	return slices.ContainsFunc(s.cfg.Plan.Nodes, func(n *graph.Node) bool { return n.Matched && n.Topic == topic })
}

const noTask = math.MaxInt32

// firstStartedTask returns the lowest partition with a committed offset in the other input topics of the sub-topology, or noTask. For a
// named topic, it ignores the inputs that this release adds, which start even if the offsets of the others were lost.
func (s *startOffsets) firstStartedTask(ctx context.Context, id task.ID, in *task.Input) (int32, error) {
	first := int32(noTask)
	for _, n := range s.cfg.Plan.Subs[id.Sub].Sources {
		topic := s.cfg.Plan.TopicOf(n)
		if topic == in.Topic || first == 0 || s.cfg.Layout.Added[topic] && !s.isPatternSource(in.Topic) {
			continue
		}
		got, err := s.offsetsOf(ctx, topic)
		if err != nil {
			return 0, err
		}
		for partition, o := range got {
			if o.Offset >= 0 {
				first = min(first, partition)
			}
		}
	}
	return first, nil
}

// checkNewInput verifies that a task with existing state can start on a newly added topic. The task recovers its
// watermark from the committed offsets of its other inputs; without them, closed windows would be emitted again.
func (s *startOffsets) checkNewInput(ctx context.Context, id task.ID, in *task.Input, stores []changelog.Store) error {
	changelog, err := s.nonEmptyChangelog(ctx, changelog.Partitions(stores)...)
	if err != nil || changelog == "" {
		return err
	}
	for _, other := range task.Inputs(s.cfg.Plan, id, s.cfg.Layout.Partitions) {
		if got, err := s.offsetsOf(ctx, other.Topic); err != nil || got[id.Partition].Offset >= 0 {
			return err
		}
	}
	return fmt.Errorf("cannot recover the watermark of the task that reads topic %s, partition %d: all of its inputs are new, "+
		"but changelog %s already holds state"+remedy.List(
		"to keep it, "+remedy.RenameRepartition.In(s.cfg.Plan.Language()),
		"to keep it after another change, "+inventory.RestoreRemedy,
		"to start with empty state, rename the operator or reset the application",
	), in.Topic, in.Partition, changelog)
}

// nonEmptyChangelog returns the topic of the first changelog partition that has been written to, or "".
func (s *startOffsets) nonEmptyChangelog(ctx context.Context, partitions ...client.TopicPartition) (string, error) {
	ends, err := s.logs.HighWatermarks(ctx, partitions...)
	for i, end := range ends {
		if end > 0 {
			return partitions[i].Topic, nil
		}
	}
	return "", err
}

// hasRecords reports whether any partition of a repartition topic has been written to.
func (s *startOffsets) hasRecords(ctx context.Context, topic string) (found bool, _ error) {
	ends, err := client.OffsetLister{Client: s.cfg.AdminClient}.ListEndOffsets(ctx, topic)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return false, fmt.Errorf("cannot read the end offsets of repartition topic %s: %w", topic, err)
	}
	ends.Each(func(e kadm.ListedOffset) { found = found || e.Offset > 0 })
	return found, nil
}

// evidenceOfProcessing describes a sign that an input was processed before. It returns "" if there is none.
func (s *startOffsets) evidenceOfProcessing(
	ctx context.Context, id task.ID, in *task.Input, start int64, stores []changelog.Store,
) (string, error) {
	if in.Internal && start > 0 {
		return "some of its records were already processed", nil
	}
	if log, err := s.nonEmptyChangelog(ctx, changelog.Partitions(stores)...); err != nil || log != "" {
		return fmt.Sprintf("changelog %s holds state", log), err
	}
	for _, n := range s.cfg.Plan.Subs[id.Sub].Databases {
		topic := s.cfg.Plan.ChangelogTopic(n)
		if log, err := s.nonEmptyChangelog(ctx, client.Partition(topic, in.Partition)); err != nil || log != "" {
			return fmt.Sprintf("the database of %s was written to (its log is topic %s)", n.Name, topic), err
		}
	}
	for _, n := range s.cfg.Plan.Subs[id.Sub].Repartitions {
		topic := s.cfg.Plan.RepartitionTopic(n)
		hasRecords, err := s.topicWritten.Share(ctx, s.hasRecords, topic)
		if err != nil {
			return "", err
		}
		if !hasRecords {
			continue
		}
		// On a first start, a faster task may have written these records. If the inputs differ in their partition counts, that task need
		// not read this topic.
		if first, err := s.firstStartedTask(ctx, id, in); err != nil || first != noTask && first >= s.cfg.Layout.Partitions(in.Topic) {
			return "", err
		}
		if committed, err := s.anyCommitted(ctx, in.Topic); committed || err != nil {
			return "", err
		}
		return fmt.Sprintf("repartition topic %s holds records", topic), nil
	}
	return "", nil
}

// anyCommitted reports whether any partition of a topic has a committed offset.
func (s *startOffsets) anyCommitted(ctx context.Context, topic string) (bool, error) {
	got, err := s.offsetsOf(ctx, topic)
	for _, o := range got {
		if o.Offset >= 0 {
			return true, err
		}
	}
	return false, err
}

// isAddedPartition reports whether a partition was added after the app began to consume its topic. All of its records
// are then newer than the original start position and must be read.
func (s *startOffsets) isAddedPartition(ctx context.Context, in *task.Input) (bool, error) {
	got, err := s.offsetsOf(ctx, in.Topic)
	for _, o := range got {
		if o.Offset >= 0 && o.Meta.Partitions > 0 && o.Meta.Partitions <= in.Partition {
			return true, err
		}
	}
	return false, err
}

// offsetsOf returns the committed offsets of all partitions of a topic, which the caller must not change. They show which partitions have
// been started, and with which partition count. A task commits that before its first transaction, so open transactions do not matter.
// Waiting for them could take forever, because those of the running tasks overlap.
func (s *startOffsets) offsetsOf(ctx context.Context, topic string) (map[int32]checkpoint.Offset, error) {
	return s.topicCommits.Share(ctx, s.fetchOffsetsOf, topic)
}

func (s *startOffsets) fetchOffsetsOf(ctx context.Context, topic string) (map[int32]checkpoint.Offset, error) {
	var all []int32
	for p := range s.cfg.Layout.Partitions(topic) {
		all = append(all, p)
	}
	got, err := client.CommittedSoFar(ctx, s.cfg.AdminClient, s.cfg.Catalog, s.cfg.Client.Group, map[string][]int32{topic: all})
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
