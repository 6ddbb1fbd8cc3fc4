package engine

import (
	"context"
	"errors"
	"strings"
	"time"
)

// Leave makes a stop final: others have the tasks at once.
func (e *Engine) Leave() { e.leaving.Store(true) }

// stay returns what tells a worker that stops whether it stays in the group, which then keeps its tasks for it as long as
// its session lasts: an instance that is only started again finds them where it left them, and nobody else has moved. One
// that cannot come back under its name leaves, and so does the last one, for which nobody could stand in.
func (e *Engine) stay(asked context.Context, bounded bool) func(context.Context) bool {
	return func(ctx context.Context) bool {
		again := errors.Is(context.Cause(asked), errOthers) // with other topics: the group's plan is void
		return asked.Err() != nil && !again && !bounded && !e.leaving.Load() && e.dir.lasting && e.hasOthers(ctx)
	}
}

// othersPatience bounds what a stop waits for before it leaves the group instead.
const othersPatience = time.Second

// hasOthers reports whether the group has other instances.
func (e *Engine) hasOthers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, othersPatience)
	defer cancel()
	groups, err := e.admin.DescribeGroups(ctx, e.cfg.Plan.App)
	if err != nil {
		return false
	}
	for _, m := range groups[e.cfg.Plan.App].Members {
		if m.InstanceID != nil && !strings.HasPrefix(*m.InstanceID, e.cfg.Instance+".") {
			return true
		}
	}
	return false
}

// isStable reports whether the group waits for none of its members to join: who does not may have died, and have tasks.
func (e *Engine) isStable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, othersPatience)
	defer cancel()
	groups, err := e.admin.DescribeGroups(ctx, e.cfg.Plan.App)
	return err == nil && groups[e.cfg.Plan.App].State == "Stable"
}
