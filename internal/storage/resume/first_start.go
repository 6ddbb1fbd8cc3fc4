package resume

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// checkFirstStart returns an error if an input without a committed offset appears to have been processed before.
//
// Other tasks start meanwhile, and each commits its start offsets before it writes. So offsets must be read after the records that they
// are to explain.
func (c Checker) checkFirstStart(ctx context.Context, in Input) error {
	if err := c.CheckReturning(ctx, in); err != nil {
		return err
	}
	if c.Added[in.Topic] {
		return c.checkNewInput(ctx, in)
	}
	evidence, err := c.evidenceOfProcessing(ctx, in)
	if err != nil || evidence == "" {
		return err
	}
	if c.isPatternSource(in.Topic) { // it is new if the group has kept the offsets of another topic
		if first, err := c.firstStartedTask(ctx, in); err != nil {
			return err
		} else if first != noTask {
			return c.checkNewInput(ctx, in)
		}
	}
	remedies := inventory.LostOffsetsRemedies("to reprocess all input, reset the application",
		"if the name is another application's, rename this one")
	return refuse(LostOffset, remedies, "consumer group %s has no committed offset for topic %s, partition %d, but %s: either its offsets "+
		"were lost (brokers delete them with their topic, or once a group has been empty for offsets.retention.minutes), or another "+
		"application uses the same internal topic name", c.Plan.App, in.Topic, in.Partition, evidence)
}

// CheckReturning returns an error if an earlier release has read an added input, and its offsets are gone.
func (c Checker) CheckReturning(ctx context.Context, in Input) error {
	if !c.Returning[in.Topic] || in.Committed.Offset >= 0 {
		return nil
	}
	causesOutput := func(n *graph.Node) bool { return n.Topic == in.Topic && !n.LookupOnly }
	if !slices.ContainsFunc(in.Sub.Sources, causesOutput) {
		return nil
	}
	if committed, err := c.anyCommitted(ctx, in.Topic); committed || err != nil { // the partition was added
		return err
	}
	remedies := []string{
		"to reprocess all input, reset the application",
		fmt.Sprintf("to choose where the topic continues, stop the job and run this, or the same with --to-datetime or --to-earliest: "+
			"kafka-consumer-groups.sh --bootstrap-server $BROKERS --group %s --topic %s --reset-offsets --to-latest --execute",
			c.Plan.App, in.Topic),
	}
	return refuse(LostOffset, remedies, "consumer group %s has no committed offset for topic %s, which an earlier release has read, so its "+
		"records would take effect again: brokers delete the offsets of a topic that a group has not read for offsets.retention.minutes",
		c.Plan.App, in.Topic)
}

const noTask = math.MaxInt32

// firstStartedTask returns the lowest partition with a committed offset in the other input topics of the sub-topology, or noTask. It
// ignores added inputs, including new matches of a pattern, which start even if the offsets of the others were lost.
func (c Checker) firstStartedTask(ctx context.Context, in Input) (int32, error) {
	first := int32(noTask)
	for _, n := range in.Sub.Sources {
		topic := c.Plan.TopicOf(n)
		if topic == in.Topic || first == 0 || c.Added[topic] {
			continue
		}
		got, err := c.Logs.Committed(ctx, topic)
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
func (c Checker) checkNewInput(ctx context.Context, in Input) error {
	changelog, err := c.nonEmptyChangelog(ctx, c.changelogs(in)...)
	if err != nil || changelog == "" {
		return err
	}
	for _, other := range in.Sub.Sources {
		got, err := c.Logs.Committed(ctx, c.Plan.TopicOf(other))
		if o, ok := got[in.Partition]; err != nil || ok && o.Offset >= 0 {
			return err
		}
	}
	remedies := []string{
		"to keep it, " + remedy.RenameRepartition.In(c.Plan.Language()),
		"to keep it after another change, " + inventory.RestoreRemedy,
		"to start with empty state, rename the operator or reset the application",
	}
	return refuse(LostWatermark, remedies, "cannot recover the watermark of the task that reads topic %s, partition %d: all of its inputs "+
		"are new, but changelog %s already holds state", in.Topic, in.Partition, changelog)
}

// nonEmptyChangelog returns the topic of the first changelog partition that has been written to, or "".
func (c Checker) nonEmptyChangelog(ctx context.Context, partitions ...client.TopicPartition) (string, error) {
	ends, err := c.Logs.HighWatermarks(ctx, partitions...)
	for i, end := range ends {
		if end > 0 {
			return partitions[i].Topic, nil
		}
	}
	return "", err
}

// evidenceOfProcessing describes a sign that an input was processed before. It returns "" if there is none.
func (c Checker) evidenceOfProcessing(ctx context.Context, in Input) (string, error) {
	if in.IsInternal && in.Start > 0 {
		return "some of its records were already processed", nil
	}
	if log, err := c.nonEmptyChangelog(ctx, c.changelogs(in)...); err != nil || log != "" {
		return fmt.Sprintf("changelog %s holds state", log), err
	}
	for _, n := range in.Sub.Databases {
		topic := c.Plan.ChangelogTopic(n)
		if log, err := c.nonEmptyChangelog(ctx, client.Partition(topic, in.Partition)); err != nil || log != "" {
			return fmt.Sprintf("the database of %s was written to (its log is topic %s)", n.Name, topic), err
		}
	}
	for _, n := range in.Sub.Repartitions {
		topic := c.Plan.RepartitionTopic(n)
		hasRecords, err := c.Logs.HasRecords(ctx, topic)
		if err != nil {
			return "", err
		}
		if !hasRecords {
			continue
		}
		// On a first start, a faster task may have written these records. If the inputs differ in their partition counts, that task need
		// not read this topic.
		if first, err := c.firstStartedTask(ctx, in); err != nil || first != noTask && first >= c.Partitions(in.Topic) {
			return "", err
		}
		if committed, err := c.anyCommitted(ctx, in.Topic); committed || err != nil {
			return "", err
		}
		return fmt.Sprintf("repartition topic %s holds records", topic), nil
	}
	if !in.IsInternal && slices.Contains(c.Started, in.Topic) {
		if committed, err := c.anyCommitted(ctx, in.Topic); err != nil || !committed { // otherwise the partition was added
			return "the application has committed offsets for that topic before", err
		}
	}
	return "", nil
}

// anyCommitted reports whether any partition of a topic has a committed offset.
func (c Checker) anyCommitted(ctx context.Context, topic string) (bool, error) {
	got, err := c.Logs.Committed(ctx, topic)
	for _, o := range got {
		if o.Offset >= 0 {
			return true, err
		}
	}
	return false, err
}

// changelogs returns the changelog partitions of the task that reads an input.
func (c Checker) changelogs(in Input) (list []client.TopicPartition) {
	for _, n := range in.Sub.Stores {
		list = append(list, client.Partition(c.Plan.ChangelogTopic(n), in.Partition))
	}
	return list
}
