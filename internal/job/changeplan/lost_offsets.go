package changeplan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/topics"
)

// checkOffsets requires a restore if an input that was processed before has no committed offset. Each task makes the same check
// when it opens, and stops the job.
func checkOffsets(ctx context.Context, k *topics.Manager, layout *topics.Layout, c *inventory.Comparison) (err error) {
	var stored []string
	for _, change := range c.Changes {
		if change.Topic != "" && change.Stored != "" {
			stored = append(stored, change.Topic)
		}
	}
	if len(stored) == 0 {
		return nil
	}
	h := history{plan: k.Plan, layout: layout, knows: c.Next.Knows}
	if h.bounds, err = topicio.Bounds(ctx, k.Client, topicio.HighWatermark, stored...); err != nil {
		return err
	}
	// Offsets are read last: a task that is starting commits them before it writes anything.
	h.committed, err = k.Admin.FetchOffsets(ctx, k.Plan.App)
	if err = errors.Join(err, h.committed.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot read the committed offsets of consumer group %s: %w", k.Plan.App, err)
	}
	for _, s := range k.Plan.Subs {
		for _, n := range s.Sources {
			topic := k.Plan.TopicOf(n)
			if !c.Next.Knows(topic) || n.Matched && h.hasOtherInput(s, topic) {
				continue // a new input
			}
			for p := range layout.Partitions(topic) {
				if evidence := h.evidenceOfLoss(s, topic, p); evidence != "" {
					c.RequireRestore(fmt.Sprintf("consumer group %s has no committed offset for topic %s, partition %d, but %s; brokers expire "+
						"the offsets of an empty group after offsets.retention.minutes%s",
						k.Plan.App, topic, p, evidence, inventory.LostOffsetsRemedies()))
					return nil
				}
			}
		}
	}
	return nil
}

// history holds what the brokers show of an application's earlier processing.
type history struct {
	plan      *graph.Plan
	layout    *topics.Layout
	knows     func(topic string) bool // false for an input that the release adds
	bounds    topicio.Ranges          // of the internal topics
	committed kadm.OffsetResponses
}

func (h history) anyCommitted(topic string) bool {
	for _, o := range h.committed[topic] {
		if o.At >= 0 {
			return true
		}
	}
	return false
}

// hasOtherInput reports whether another input topic of the sub-topology has committed offsets.
func (h history) hasOtherInput(s *graph.Sub, topic string) bool {
	return slices.ContainsFunc(s.Sources, func(n *graph.Node) bool {
		return h.plan.TopicOf(n) != topic && h.anyCommitted(h.plan.TopicOf(n))
	})
}

// startedWithout reports whether some tasks of the sub-topology have started, but only those for which the topic has no partition.
func (h history) startedWithout(s *graph.Sub, topic string) (started bool) {
	for _, n := range s.Sources {
		other := h.plan.TopicOf(n)
		for partition, o := range h.committed[other] {
			if o.At < 0 || !h.knows(other) {
				continue
			}
			if partition < h.layout.Partitions(topic) {
				return false
			}
			started = true
		}
	}
	return started
}

// evidenceOfLoss describes a sign that a partition without a committed offset was processed before, or returns "".
func (h history) evidenceOfLoss(s *graph.Sub, topic string, partition int32) string {
	if o, ok := h.committed.Lookup(topic, partition); ok && o.At >= 0 {
		return ""
	}
	if h.bounds[client.Partition(topic, partition)].From > 0 {
		return "some of its records were already processed"
	}
	for _, n := range slices.Concat(s.Stores, s.Databases) {
		if log := h.plan.ChangelogTopic(n); h.bounds[client.Partition(log, partition)].To > 0 {
			return fmt.Sprintf("changelog %s holds state", log)
		}
	}
	for _, n := range s.Repartitions {
		for p, offsets := range h.bounds {
			if p.Topic == h.plan.RepartitionTopic(n) && offsets.To > 0 && !h.anyCommitted(topic) && !h.startedWithout(s, topic) {
				return fmt.Sprintf("repartition topic %s holds records", p.Topic)
			}
		}
	}
	return ""
}
