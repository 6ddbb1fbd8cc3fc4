package engine

import (
	"context"
	"errors"
	"strings"
	"time"
)

// Leave makes the instance leave the consumer group at shutdown, so that its tasks are reassigned immediately.
func (e *Engine) Leave() { e.leaving.Store(true) }

// keepMembership returns the function that decides whether a stopping worker keeps its static membership. If it does, a
// restart within the session timeout gets the same tasks back without a rebalance. An instance leaves the group if its
// ID will not survive the restart, or if it is the last instance.
func (e *Engine) keepMembership(runCtx context.Context, bounded bool) func(context.Context) bool {
	return func(ctx context.Context) bool {
		restarting := errors.Is(context.Cause(runCtx), errMatchChanged) // new topics invalidate the assignment
		return runCtx.Err() != nil && !restarting && !bounded && !e.leaving.Load() && e.dir.stableID && e.hasOtherInstances(ctx)
	}
}

// describeGroupTimeout bounds a DescribeGroups request. If it expires during shutdown, the worker leaves the group.
const describeGroupTimeout = time.Second

// hasOtherInstances reports whether the group has members from other instances.
func (e *Engine) hasOtherInstances(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, describeGroupTimeout)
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

// isGroupStable reports whether no rebalance is in progress. A rebalance may be waiting for a dead member that still
// owns tasks.
func (e *Engine) isGroupStable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, describeGroupTimeout)
	defer cancel()
	groups, err := e.admin.DescribeGroups(ctx, e.cfg.Plan.App)
	return err == nil && groups[e.cfg.Plan.App].State == "Stable"
}
