package engine

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// newKeeper returns the keeper of the app's topics.
func (e *Engine) newKeeper() *topics.Keeper {
	k := &topics.Keeper{
		Admin: e.admin, Catalog: e.dir.catalog, Plan: e.cfg.Plan, Log: e.cfg.Log, Replication: e.cfg.Replication,
		Inventory: &inventory.Log{Topic: inventory.TopicOf(e.cfg.Plan.App), Options: e.common()},
	}
	if e.db != nil {
		k.Fit = e.db.Fit
	}
	return k
}

// How long it takes until settle looks again whether all has begun: at first, and at most.
const (
	settleFirst = 100 * time.Millisecond
	settleMost  = 10 * time.Second
)

// settle has noted what shows only once tasks run. It is of no use to them: what
// cannot be done now is done later, or at the next start.
func (e *Engine) settle(ctx context.Context) error {
	for wait := settleFirst; ; wait = min(2*wait, settleMost) {
		if sleep.For(ctx, wait) != nil {
			return nil
		}
		if e.runs() && e.settled(ctx) {
			return nil
		}
	}
}

func (e *Engine) settled(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, settleMost)
	defer cancel()
	done, err := e.keeper.Settle(ctx, e.layout)
	if err != nil {
		e.cfg.Log.Debug("what the topology uses could not be noted", "error", err)
	}
	return done
}

// runs reports whether a task of this instance does.
func (e *Engine) runs() bool {
	for _, w := range e.workers {
		if w.State().Running > 0 {
			return true
		}
	}
	return false
}
