package standby

import (
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/store"
)

// Copy returns the replica of a task's store if it has reached end, the changelog's end offset at time asOf. Otherwise
// it returns nil.
func (k *Manager) Copy(t assignor.Task, store string, end int64, asOf time.Time) *store.Partition {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.replicas[t]
	if c == nil || !c.following {
		return nil
	}
	for _, s := range c.stores {
		if s.Part.Name() != store {
			continue
		}
		if behind, err := k.follower.Lag(s.TopicPartition(), end, asOf); err == nil && behind == 0 {
			return s.Part
		}
	}
	return nil
}

// Has reports whether this instance has a replica of the task that is following its changelogs.
func (k *Manager) Has(t assignor.Task) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.replicas[t]
	return c != nil && c.following
}
