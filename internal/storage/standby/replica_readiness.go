package standby

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/kafka/assignor"
)

const (
	// acceptableLag is the largest lag, in offsets, at which a replica counts as ready.
	acceptableLag = 10_000

	fastCheckInterval = 200 * time.Millisecond // while any replica is not ready
	slowCheckInterval = 10 * time.Second       // while all are ready
	rejoinInterval    = 10 * time.Second       // longest that ready warm-up replicas wait for the others
)

// watch monitors replica lag and triggers a rebalance when tasks can move here.
func (k *Manager) watch(ctx context.Context) error {
	for {
		wait, followed := slowCheckInterval, k.followed
		if k.hasLagging() {
			wait, followed = fastCheckInterval, nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-followed:
		case <-time.After(wait):
			k.checkLag(ctx)
		}
	}
}

// hasLagging reports whether any followed replica is not ready.
func (k *Manager) hasLagging() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.replicas {
		if c.following && !c.ready {
			return true
		}
	}
	return false
}

// checkLag updates the readiness of all followed replicas.
func (k *Manager) checkLag(ctx context.Context) {
	topics := k.topics()
	if len(topics) == 0 {
		return
	}
	asOf := time.Now()
	ends, err := k.cfg.Admin.ListCommittedOffsets(ctx, topics...)
	if err != nil {
		return // retried at the next check
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for t, c := range k.replicas {
		if c.following {
			k.compare(t, c, ends, asOf)
		}
	}
	k.report()
	k.maybeRejoin()
}

// topics are the changelogs that are followed.
func (k *Manager) topics() (names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.replicas {
		if c.following {
			names = append(names, topicsOf(c.stores)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// compare marks a replica ready if its lag is acceptable. ends are the last stable offsets at time asOf. The caller must hold k.mu.
func (k *Manager) compare(t assignor.Task, c *replica, ends kadm.ListedOffsets, asOf time.Time) {
	var behind, endSum int64
	for _, store := range c.stores {
		end, ok := ends.Lookup(store.Topic, store.Part.Number())
		if !ok || end.Err != nil {
			return
		}
		n, err := k.follower.Lag(store.TopicPartition(), end.Offset, asOf)
		if err != nil {
			k.fail(store.TopicPartition(), err)
			return
		}
		if n == math.MaxInt64 {
			return
		}
		behind, endSum = behind+n, endSum+end.Offset
	}
	// One commit of a busy task can exceed acceptableLag, so a replica must also lack what was written before the previous check.
	c.isBehind, c.endSum = behind > max(acceptableLag, endSum-c.endSum), endSum
	if !c.ready && behind <= acceptableLag {
		c.ready = true
		k.cfg.Log.Info("standby replica is ready", "task", t)
	}
}

// maybeRejoin triggers a rebalance when all warm-up replicas are ready, or every rejoinInterval while some are. The
// caller must hold k.mu.
func (k *Manager) maybeRejoin() {
	var ready []*replica
	all, unannounced := true, false
	for _, o := range k.assigned {
		for _, t := range o.awaited {
			if c := k.replicas[t]; c != nil && c.ready {
				ready, unannounced = append(ready, c), unannounced || !c.announced
			} else {
				all = false
			}
		}
	}
	if len(ready) == 0 || time.Since(k.lastRejoin) < rejoinInterval && !(all && unannounced) {
		return
	}
	for _, c := range ready {
		c.announced = true
	}
	k.lastRejoin = time.Now()
	k.cfg.Rejoin()
}
