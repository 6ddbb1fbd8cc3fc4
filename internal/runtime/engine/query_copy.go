package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// A footing is what a copy is measured by: how far a task was at some time.
type footing struct {
	asked     time.Time // before the brokers were
	end       int64     // of the store's changelog
	closed    state.Progress
	watermark int64
}

// answerCopy answers from a copy of another instance's state, as soon as it is as new as the changelog was within
// Request.Stale.
func (e *Engine) answerCopy(ctx context.Context, s query.Store, t assignor.Task, r query.Request) (query.Answer, error) {
	elsewhere := fmt.Errorf("store %s, partition %d: %w", s.Name, t.Partition, query.ErrElsewhere)
	k := e.copies.Load()
	// A copy may have forgotten versions by a watermark that is later than its footing.
	if r.Stale <= 0 || r.Kind == query.Versions || len(r.After) > 0 || k == nil || !k.Has(t) {
		return query.Answer{}, elsewhere
	}
	n := e.nodeOf(s)
	f, err := e.footing(ctx, n, t, r.Stale)
	if err != nil { // the active task may still answer
		return query.Answer{}, query.Classify(err, query.ErrNotReady)
	}
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		if part := k.Copy(t, s.Name, f.end, f.asked); part != nil {
			a, err := query.Look(ctx, s, state.CopyView(part, n.Layout, f.closed, f.watermark), r, func() {})
			if errors.Is(err, query.ErrNotReady) { // the copy was given up
				return a, elsewhere
			}
			a.AsOf = f.asked
			return a, err
		}
		if time.Since(f.asked) > r.Stale || !k.Has(t) || sleep.For(ctx, pause) != nil {
			return query.Answer{}, fmt.Errorf("%w: the copy here is older than %v", elsewhere, r.Stale)
		}
	}
}

func (e *Engine) nodeOf(s query.Store) *graph.Node {
	for _, n := range e.shown.Load().plan.Subs[s.Sub].Stores {
		if n.Name == s.Name {
			return n
		}
	}
	return nil
}

// A footingOf says what a footing is of.
type footingOf struct {
	store     string
	partition int32
}

// footing asks the brokers how far a task is, unless that is known of a time not long before.
func (e *Engine) footing(ctx context.Context, n *graph.Node, t assignor.Task, stale time.Duration) (footing, error) {
	key := footingOf{n.Name, t.Partition}
	if known, ok := e.footings.Load(key); ok && time.Since(known.(footing).asked) < stale/2 {
		return known.(footing), nil
	}
	f := footing{asked: time.Now()}
	inputs := map[string][]int32{}
	for _, in := range task.Inputs(e.shown.Load().plan, task.ID(t), e.shown.Load().layout.Partitions) {
		inputs[in.Topic] = []int32{t.Partition}
	}
	committed, err := client.CommittedSoFar(ctx, e.client, e.catalog(), e.shown.Load().plan.App, inputs)
	if err != nil {
		return f, err
	}
	at := watermark.None
	var offsets []checkpoint.Offset
	for _, partitions := range committed {
		for _, o := range partitions {
			at, offsets = max(at, o.Meta.Task), append(offsets, o)
		}
	}
	sub := e.shown.Load().plan.Subs[t.Sub]
	f.watermark, f.closed = flow.Behind(at, sub.Holds[n.ID]), task.CommittedProgress(offsets, sub, n)
	topic := e.shown.Load().plan.ChangelogTopic(n)
	ends, err := e.admin.ListCommittedOffsets(ctx, topic)
	end, ok := ends.Lookup(topic, t.Partition)
	if err = errors.Join(err, end.Err); err != nil || !ok {
		return f, fmt.Errorf("cannot read where changelog %s ends: %w", topic, err)
	}
	f.end = end.Offset
	e.footings.Store(key, f)
	return f, nil
}
