package standby

import (
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/state"
)

// Copy returns the copied rows of a task's store, if they are as new as its changelog was when that was asked for its end;
// else nil.
func (k *Keeper) Copy(t assignor.Task, store string, end int64, asked time.Time) *state.Partition {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.copies[t]
	if c == nil || !c.following {
		return nil
	}
	for _, s := range c.stores {
		if s.Part.Name() != store {
			continue
		}
		if behind, err := k.follower.Behind(s.Place(), end, asked); err == nil && behind == 0 {
			return s.Part
		}
	}
	return nil
}

// Has reports whether the state of a task is copied here.
func (k *Keeper) Has(t assignor.Task) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.copies[t]
	return c != nil && c.following
}
