package database

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	lookEvery = 2 * time.Second
	// mostWaiting is how many offsets a log may be ahead of its database before its task does no more. They are on the brokers'
	// disks, and not in memory.
	mostWaiting = 1_000_000
)

// look compares the logs with what the databases have of them.
func (k *Keeper) look(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	followers, most := k.all(), cmp.Or(k.cfg.MostWaiting, mostWaiting)
	if len(followers) == 0 {
		return
	}
	ends, eerr := k.cfg.Admin.ListEndOffsets(ctx, topics(followers)...)
	starts, serr := k.cfg.Admin.ListStartOffsets(ctx, topics(followers)...)
	if eerr != nil || serr != nil {
		return // brokers that cannot be asked are the workers' concern
	}
	for _, f := range followers {
		end, ok1 := ends.Lookup(f.topic, f.partition)
		start, ok2 := starts.Lookup(f.topic, f.partition)
		if !ok1 || !ok2 || end.Err != nil || start.Err != nil || f.gone.Load() {
			continue
		}
		next := max(f.next.Load(), start.Offset) // a database that has not answered yet holds what was deleted, at least
		waiting := max(end.Offset-next, 0)
		k.cfg.Metrics.Held(f.node.Name, f.partition, waiting, f.applied.Load())
		f.crowded.Store(waiting > most || f.crowded.Load() && waiting > most/2)
	}
	k.keep(ctx, followers)
}

// keep finds out how much of the logs has been kept for long enough.
func (k *Keeper) keep(ctx context.Context, followers []*follower) {
	cuts := map[string]kadm.ListedOffsets{}
	for _, f := range followers {
		if f.node.KeepLog == 0 {
			continue
		}
		if _, asked := cuts[f.topic]; !asked {
			cuts[f.topic], _ = k.cfg.Admin.ListOffsetsAfterMilli(ctx, time.Now().Add(-f.node.KeepLog).UnixMilli(), f.topic)
		}
		if at, ok := cuts[f.topic].Lookup(f.topic, f.partition); ok && at.Err == nil && at.Offset >= 0 {
			f.kept.Store(at.Offset)
		}
	}
}

// topics lists the logs of followers.
func topics(followers []*follower) (names []string) {
	for _, f := range followers {
		names = append(names, f.topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
