package queryservice

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// activeProgress is the committed progress of an active task. It determines whether a standby replica is fresh enough.
type activeProgress struct {
	fetchedAt time.Time // taken before the broker requests were sent
	end       int64     // last stable offset of the store's changelog
	closed    store.Progress
	watermark int64
}

// queryStandby serves a request from a standby replica, once the replica lags its changelog by no more than
// Request.Stale.
func (s *Service) queryStandby(ctx context.Context, queried query.Store, t assignor.Task, r query.Request) (query.Result, error) {
	notLocal := fmt.Errorf("store %s, partition %d: %w", queried.Name, t.Partition, query.ErrNotLocal)
	k := s.cfg.Standbys()
	// Version queries are excluded: the replica may have pruned history at a later watermark than activeProgress has.
	if r.Stale <= 0 || r.Kind == query.Versions || len(r.After) > 0 || k == nil || !k.Has(t) {
		return query.Result{}, notLocal
	}
	n := s.nodeOf(queried)
	f, err := s.progressOf(ctx, n, t, r.Stale)
	if err != nil { // the active task may still serve the query
		return query.Result{}, errclass.Mark(err, query.ErrNotReady)
	}
	backoff := sleep.Backoff{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for {
		if part := k.Copy(t, queried.Name, f.end, f.fetchedAt); part != nil {
			a, err := query.ReadView(ctx, queried, store.CopyView(part, n.Layout, f.closed, f.watermark), r, func() {})
			if errors.Is(err, query.ErrNotReady) { // the replica was released
				return a, notLocal
			}
			a.AsOf = f.fetchedAt
			return a, err
		}
		if time.Since(f.fetchedAt) > r.Stale || !k.Has(t) || backoff.Wait(ctx) != nil {
			return query.Result{}, fmt.Errorf("%w: the local standby replica is more than %v behind", notLocal, r.Stale)
		}
	}
}

func (s *Service) nodeOf(store query.Store) *graph.Node {
	for _, n := range s.plan().Subs[store.Sub].Stores {
		if n.Name == store.Name {
			return n
		}
	}
	return nil
}

type storePartition struct {
	store     string
	partition int32
}

// progressOf fetches the active task's progress from the brokers. It reuses a cached value that is younger than
// stale/2.
func (s *Service) progressOf(ctx context.Context, n *graph.Node, t assignor.Task, stale time.Duration) (activeProgress, error) {
	key := storePartition{n.Name, t.Partition}
	if known, ok := s.progress.Load(key); ok && time.Since(known.(activeProgress).fetchedAt) < stale/2 {
		return known.(activeProgress), nil
	}
	f := activeProgress{fetchedAt: time.Now()}
	inputs := map[string][]int32{}
	for _, in := range task.Inputs(s.plan(), task.ID(t), s.layout().Partitions) {
		inputs[in.Topic] = []int32{t.Partition}
	}
	committed, err := client.CommittedSoFar(ctx, s.res.Client, s.res.Catalog, s.plan().App, inputs)
	if err != nil {
		return f, err
	}
	at := eventtime.None
	var offsets []checkpoint.Offset
	for _, partitions := range committed {
		for _, o := range partitions {
			at, offsets = max(at, o.Meta.Task), append(offsets, o)
		}
	}
	sub := s.plan().Subs[t.Sub]
	f.watermark, f.closed = flow.Behind(at, sub.Delays[n.ID]), task.CommittedProgress(offsets, sub, n)
	topic := s.plan().ChangelogTopic(n)
	ends, err := s.res.Admin.ListCommittedOffsets(ctx, topic)
	end, ok := ends.Lookup(topic, t.Partition)
	if err = errors.Join(err, end.Err); err != nil || !ok {
		return f, fmt.Errorf("cannot read the end offset of changelog %s: %w", topic, err)
	}
	f.end = end.Offset
	s.progress.Store(key, f)
	return f, nil
}
