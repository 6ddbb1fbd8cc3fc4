package queryservice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// requiredOffsets holds, by topic and partition, the positions that processing must reach before a query runs.
type requiredOffsets map[string]map[int32]int64

func (m requiredOffsets) raise(topic string, partition int32, to int64) {
	if m[topic] == nil {
		m[topic] = map[int32]int64{}
	}
	m[topic][partition] = max(m[topic][partition], to)
}

// awaitUpstream waits until upstream sub-topologies have processed the records in after and committed their output to
// repartition topics. It returns the positions that the store's own task must reach for its state to reflect those
// records.
func (s *Service) awaitUpstream(ctx context.Context, store query.Store, partition int32, after []query.Offset) (requiredOffsets, error) {
	if len(after) == 0 {
		return nil, nil
	}
	running := s.topology.Load()
	stages, need := running.plan.PathTo(running.plan.Subs[store.Sub]), requiredOffsets{}
	if err := s.checkInputs(ctx, running, store, stages, after); err != nil {
		return nil, err
	}
	for _, o := range after {
		need.raise(o.Topic, o.Partition, o.Offset+1)
	}
	for _, stage := range stages[:len(stages)-1] {
		if err := s.awaitSubtopology(ctx, stage, need); err != nil {
			return nil, err
		}
	}
	for topic := range need {
		if to := need[topic][partition]; to > 0 && slices.ContainsFunc(stages[len(stages)-1].Sub.Sources, func(n *graph.Node) bool {
			return s.plan().TopicOf(n) == topic
		}) {
			need[topic] = map[int32]int64{partition: to}
		} else {
			delete(need, topic)
		}
	}
	return need, nil
}

// awaitSubtopology waits until one upstream sub-topology has committed the required input offsets, then adds the end
// offsets of its repartition topics to need.
func (s *Service) awaitSubtopology(ctx context.Context, stage graph.Leg, need requiredOffsets) error {
	inputs := requiredOffsets{}
	for _, n := range stage.Sub.Sources {
		if topic := s.plan().TopicOf(n); len(need[topic]) > 0 {
			inputs[topic] = need[topic]
		}
	}
	if len(inputs) == 0 || len(stage.Onward) == 0 {
		return nil
	}
	var reason error
	backoff := sleep.Backoff{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}
	for {
		err := s.checkCommitted(ctx, inputs)
		if err == nil {
			break
		}
		if reason == nil || ctx.Err() == nil { // a request that the deadline has cut short explains nothing
			reason = err
		}
		if backoff.Wait(ctx) != nil {
			return fmt.Errorf("%w: %v: %w", query.ErrNotReady, reason, ctx.Err())
		}
	}
	ends, err := s.res.Admin.ListEndOffsets(ctx, stage.Onward...) // high watermarks, since last stable offsets may lag
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return errclass.Mark(fmt.Errorf("cannot list the end offsets of repartition topics: %w", err), query.ErrNotReady)
	}
	for topic, partitions := range ends {
		for p, end := range partitions {
			need.raise(topic, p, end.Offset)
		}
	}
	return nil
}

// checkCommitted returns an error unless the group has committed the required offsets.
func (s *Service) checkCommitted(ctx context.Context, need requiredOffsets) error {
	partitions := map[string][]int32{}
	for topic, ps := range need {
		for p := range ps {
			partitions[topic] = append(partitions[topic], p)
		}
	}
	at, err := client.CommittedSoFar(ctx, s.res.Client, s.res.Catalog, s.plan().App, partitions)
	if err != nil {
		return fmt.Errorf("cannot fetch the group's committed offsets: %w", err)
	}
	for topic, ps := range need {
		for p, to := range ps {
			if at[topic][p].Offset < to {
				return unprocessed(topic, p, to)
			}
		}
	}
	return nil
}

// unprocessed explains that a partition's committed position is below the required one.
func unprocessed(topic string, partition int32, position int64) error {
	return fmt.Errorf("the query waits for offset %d of topic %s, partition %d, which has not been processed yet",
		position-1, topic, partition)
}

// awaitView waits until the view reflects a commit at or beyond the required input positions.
func (s *Service) awaitView(ctx context.Context, store query.Store, partition int32, v *store.View, need requiredOffsets) error {
	if len(need) == 0 {
		return nil
	}
	backoff := sleep.Backoff{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for {
		at, i := v.Reached(), 0
		var reason error
		for _, n := range s.plan().Subs[store.Sub].Sources {
			topic := s.plan().TopicOf(n)
			if partition >= s.layout().Partitions(topic) {
				continue
			}
			if i >= len(at) {
				reason = query.ErrViewPending
			} else if at[i] < need[topic][partition] {
				reason = unprocessed(topic, partition, need[topic][partition])
			}
			i++
		}
		if reason == nil {
			return nil
		}
		if s.res.DB.View(store.Name, partition) != v {
			return fmt.Errorf("%w: the task that hosts the store was revoked or is being reopened", query.ErrNotReady)
		}
		if at == nil {
			s.cfg.Workers.RequestViews()
		}
		if backoff.Wait(ctx) != nil {
			return fmt.Errorf("%w: %w: %w", query.ErrNotReady, reason, ctx.Err())
		}
	}
}
