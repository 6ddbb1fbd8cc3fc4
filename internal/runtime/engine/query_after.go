package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
)

// marks are offsets, by topic and partition, up to which records must have been processed.
type marks map[string]map[int32]int64

func (m marks) raise(topic string, partition int32, to int64) {
	if m[topic] == nil {
		m[topic] = map[int32]int64{}
	}
	m[topic][partition] = max(m[topic][partition], to)
}

// trace waits until records are processed that the store's task does not read itself, and what came of them stands in the
// repartition topics that it reads. It returns how far the task must be in its own inputs, for its state to hold that.
func (e *Engine) trace(ctx context.Context, s query.Store, partition int32, after []query.Offset) (marks, error) {
	if len(after) == 0 {
		return nil, nil
	}
	legs, known, need := e.shown.Load().plan.Way(e.shown.Load().plan.Subs[s.Sub]), map[string]bool{}, marks{}
	for _, leg := range legs {
		for _, n := range leg.Sub.Sources {
			known[e.shown.Load().plan.TopicOf(n)] = true
		}
	}
	for _, o := range after {
		if !known[o.Topic] || o.Partition < 0 || o.Partition >= e.shown.Load().layout.Partitions(o.Topic) {
			return nil, fmt.Errorf("%w: nothing of topic %s, partition %d, comes into store %s", query.ErrRefused, o.Topic, o.Partition, s.Name)
		}
		need.raise(o.Topic, o.Partition, o.Offset+1)
	}
	for _, leg := range legs[:len(legs)-1] {
		if err := e.passed(ctx, leg, need); err != nil {
			return nil, err
		}
	}
	for topic := range need {
		if to := need[topic][partition]; to > 0 && slices.ContainsFunc(legs[len(legs)-1].Sub.Sources, func(n *graph.Node) bool {
			return e.shown.Load().plan.TopicOf(n) == topic
		}) {
			need[topic] = map[int32]int64{partition: to}
		} else {
			delete(need, topic)
		}
	}
	return need, nil
}

// passed waits until the tasks of a leg have committed what is needed of their inputs, and notes where what they wrote ends.
func (e *Engine) passed(ctx context.Context, leg graph.Leg, need marks) error {
	mine := marks{}
	for _, n := range leg.Sub.Sources {
		if topic := e.shown.Load().plan.TopicOf(n); len(need[topic]) > 0 {
			mine[topic] = need[topic]
		}
	}
	if len(mine) == 0 || len(leg.Onward) == 0 {
		return nil
	}
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		behind, err := e.behind(ctx, mine)
		if err == nil && behind == "" {
			break
		}
		if sleep.For(ctx, pause) != nil {
			return fmt.Errorf("%w: %s is not processed yet: %w", query.ErrNotReady, behind, ctx.Err())
		}
	}
	ends, err := e.admin.ListEndOffsets(ctx, leg.Onward...) // those of committed records may still lag behind
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return query.Classify(fmt.Errorf("cannot read the ends of repartition topics: %w", err), query.ErrNotReady)
	}
	for topic, partitions := range ends {
		for p, end := range partitions {
			need.raise(topic, p, end.Offset)
		}
	}
	return nil
}

// behind names a partition of which not all that is needed was committed; empty if there is none.
func (e *Engine) behind(ctx context.Context, need marks) (string, error) {
	partitions := map[string][]int32{}
	for topic, ps := range need {
		for p := range ps {
			partitions[topic] = append(partitions[topic], p)
		}
	}
	at, err := client.CommittedSoFar(ctx, e.client, e.catalog(), e.shown.Load().plan.App, partitions)
	if err != nil {
		return "what the group has committed", err
	}
	for topic, ps := range need {
		for p, to := range ps {
			if at[topic][p].Offset < to {
				return fmt.Sprintf("offset %d of topic %s, partition %d,", to-1, topic, p), nil
			}
		}
	}
	return "", nil
}

// reached waits until what others see of a store is as of a commit at which its task was that far.
func (e *Engine) reached(ctx context.Context, s query.Store, partition int32, v *state.View, need marks) error {
	if len(need) == 0 {
		return nil
	}
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		at, all, i := v.Reached(), true, 0
		for _, n := range e.shown.Load().plan.Subs[s.Sub].Sources {
			topic := e.shown.Load().plan.TopicOf(n)
			if partition >= e.shown.Load().layout.Partitions(topic) {
				continue
			}
			all = all && i < len(at) && at[i] >= need[topic][partition]
			i++
		}
		if all {
			return nil
		}
		if e.db.View(s.Name, partition) != v {
			return fmt.Errorf("%w: its task was given up, or begins anew", query.ErrNotReady)
		}
		if at == nil {
			e.showState()
		}
		if sleep.For(ctx, pause) != nil {
			return fmt.Errorf("%w: its task has not processed yet what it is to: %w", query.ErrNotReady, ctx.Err())
		}
	}
}
