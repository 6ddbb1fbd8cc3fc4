package queryservice

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
)

// checkInputs returns nil if the stages that lead to a store read the partitions of all records in after. A producer can write to a new
// topic or partition before the application finds it. That is query.ErrNotReady, so the router retries until a later topology reads it.
func (s *Service) checkInputs(ctx context.Context, running *topology, store query.Store, stages []graph.Leg, after []query.Offset) error {
	var pending error
	for _, o := range after {
		var isExpected bool
		switch {
		case o.Partition < 0:
		case !readsTopic(running.plan, stages, o.Topic):
			isExpected = s.matchesPattern(running.plan, stages, o.Topic)
		case o.Partition >= running.layout.Partitions(o.Topic):
			isExpected = s.mayHavePartition(ctx, o.Topic, o.Partition)
		default:
			continue
		}
		if !isExpected {
			return fmt.Errorf("%w: topic %s, partition %d is not an input of store %s, so the query cannot wait for a record "+
				"there; name a record in a source topic that feeds the store", query.ErrRejected, o.Topic, o.Partition, store.Name)
		}
		pending = fmt.Errorf("%w: the query waits for topic %s, partition %d, which the application does not read yet; if that lasts, "+
			"check that it exists, and that the log does not report the topic as skipped", query.ErrNotReady, o.Topic, o.Partition)
	}
	return pending
}

func readsTopic(plan *graph.Plan, stages []graph.Leg, topic string) bool {
	return slices.ContainsFunc(stages, func(stage graph.Leg) bool {
		return slices.ContainsFunc(stage.Sub.Sources, func(n *graph.Node) bool { return plan.TopicOf(n) == topic })
	})
}

func (s *Service) matchesPattern(plan *graph.Plan, stages []graph.Leg, topic string) bool {
	return slices.ContainsFunc(s.cfg.Patterns, func(n *graph.Node) bool {
		return n.Pattern.Matches(topic) && slices.ContainsFunc(stages, func(stage graph.Leg) bool { return stage.Sub == plan.SubOf(n) })
	})
}

// mayHavePartition is false only if a broker says that the topic has fewer partitions. The admin client would answer from its cache.
func (s *Service) mayHavePartition(ctx context.Context, topic string, partition int32) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, s.res.Client)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return true
	}
	return int(partition) < len(resp.Topics[0].Partitions)
}
