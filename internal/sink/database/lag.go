package database

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	lagInterval = 2 * time.Second
	// defaultMaxLag is the sink lag, in offsets, above which a task is paused. The backlog is stored in Kafka, not in
	// memory.
	defaultMaxLag = 1_000_000
)

// updateLag refreshes each follower's lag metric, backpressure flag and retention offset.
func (k *Manager) updateLag(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	followers, maxLag := k.all(), cmp.Or(k.cfg.MostWaiting, defaultMaxLag)
	if len(followers) == 0 {
		return
	}
	ends, eerr := k.cfg.Admin.ListEndOffsets(ctx, topics(followers)...)
	starts, serr := k.cfg.Admin.ListStartOffsets(ctx, topics(followers)...)
	if eerr != nil || serr != nil {
		return // the workers report broker outages
	}
	for _, f := range followers {
		end, ok1 := ends.Lookup(f.topic, f.partition)
		start, ok2 := starts.Lookup(f.topic, f.partition)
		if !ok1 || !ok2 || end.Err != nil || start.Err != nil || f.gone.Load() {
			continue
		}
		next := max(f.next.Load(), start.Offset) // before the first claim, assume that purged records were applied
		lag := max(end.Offset-next, 0)
		if f.batcher.isWaiting.Load() { // the sink is not behind, so it must cause neither an alert nor backpressure
			lag = 0
		}
		k.cfg.Metrics.ObserveDatabase(f.node.Name, f.partition, lag, f.applied.Load())
		f.backlogged.Store(lag > maxLag || f.backlogged.Load() && lag > maxLag/2)
	}
	k.updateRetention(ctx, followers)
}

// updateRetention looks up the first offset of each log that KeepLog still retains.
func (k *Manager) updateRetention(ctx context.Context, followers []*follower) {
	cuts := map[string]kadm.ListedOffsets{}
	for _, f := range followers {
		if f.node.KeepLog == 0 {
			continue
		}
		if _, asked := cuts[f.topic]; !asked {
			cuts[f.topic], _ = k.cfg.Admin.ListOffsetsAfterMilli(ctx, time.Now().Add(-f.node.KeepLog).UnixMilli(), f.topic)
		}
		if at, ok := cuts[f.topic].Lookup(f.topic, f.partition); ok && at.Err == nil && at.Offset >= 0 {
			f.retainFrom.Store(at.Offset)
		}
	}
}

// topics returns the distinct log topics of followers.
func topics(followers []*follower) (names []string) {
	for _, f := range followers {
		names = append(names, f.topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
