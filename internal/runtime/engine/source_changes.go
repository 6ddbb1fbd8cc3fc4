package engine

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/resume"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// The tasks of a round are fixed. When a source gains partitions or a pattern matches other topics, each instance ends its round, leaves
// the group, and joins again with the new tasks. The group rejects it for as long as members with the old tasks own any, so the two
// layouts never run side by side, and every reader of a repartition topic waits for the watermarks of all new writers.

const (
	// groupMismatchTimeout is how long the members may disagree about the sources, before their topologies count as incompatible.
	groupMismatchTimeout = time.Minute
	// staleMetadataTimeout is how long after a source has grown a broker may still report the old partition count.
	staleMetadataTimeout = 10 * time.Second
	// sourceCheckTimeout bounds the requests that look for the cause of a failed round.
	sourceCheckTimeout = 2 * time.Second
)

// shouldRestart reports whether to start another round after one ended with err, and otherwise returns the error to
// exit with. It restarts if the sources changed, or while other group members have yet to notice a change.
func (e *Engine) shouldRestart(ctx, round context.Context, err error) (more bool, _ error) {
	switch {
	case isCrash(err), errors.Is(err, errRunComplete), errors.Is(err, errRestored), errors.Is(err, kerr.FencedInstanceID):
		return false, err
	case ctx.Err() != nil && resumableGrowth(err) != nil: // the next start reads the new partitions
		return false, ctx.Err()
	case ctx.Err() != nil:
		return false, err
	case errors.Is(context.Cause(round), errMatchChanged):
		e.mismatchSince = time.Time{}
		return true, nil
	case err == nil:
		return false, nil
	}
	change := e.topicChangeBehind(ctx, err)
	if grown := resumableGrowth(change); grown != nil {
		e.cfg.Log.Info("a topic has gained partitions; restarting the workers from the last commit",
			"topic", grown.Topic, "from", grown.From, "to", grown.To)
		e.grownAt, e.mismatchSince = time.Now(), time.Time{}
		return true, nil
	}
	if _, rejected := errors.AsType[*assignor.TopologyError](err); rejected {
		return e.awaitGroup(ctx, errclass.TryAgain(err))
	}
	if e.patterns.changed(ctx) { // a deleted topic can fail the workers before the watcher notices the change
		e.cfg.Log.Warn("the workers failed and the topics that match the source patterns have changed; restarting with the new topics",
			"error", err)
		return true, nil
	}
	if _, cannotResume := errors.AsType[*resume.Error](err); cannotResume && change != nil {
		return false, errors.Join(change, err)
	}
	return false, err
}

// topicChangeBehind returns the change of a topic that may have ended a round with err, or nil. The workers can meet its consequences
// before the watch has confirmed it: a group that rejects their tasks, watermarks of unknown writers, or missing offsets.
func (e *Engine) topicChangeBehind(ctx context.Context, err error) error {
	if _, known := errors.AsType[*topics.GrowthError](err); known {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sourceCheckTimeout)
	defer cancel()
	return e.watch.Check(ctx)
}

func resumableGrowth(err error) *topics.GrowthError {
	if grown, ok := errors.AsType[*topics.GrowthError](err); ok && grown.Resumable {
		return grown
	}
	return nil
}

// awaitGroup is shouldRestart for an instance that the group has rejected.
func (e *Engine) awaitGroup(ctx context.Context, rejection error) (more bool, _ error) {
	if e.mismatchSince.IsZero() {
		if !e.groupMayBeBehind(ctx) {
			return false, rejection
		}
		e.mismatchSince = time.Now()
	}
	if time.Since(e.mismatchSince) > groupMismatchTimeout {
		return false, rejection
	}
	e.cfg.Log.Info("consumer group members disagree on the source topics or their partition counts; retrying", "error", rejection)
	err := e.backOff(ctx)
	return err == nil, err
}

// groupMayBeBehind reports whether other members may not have noticed a change of the sources yet.
func (e *Engine) groupMayBeBehind(ctx context.Context) bool {
	if e.patterns.hasPatterns() || time.Since(e.grownAt) < groupMismatchTimeout {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, sourceCheckTimeout)
	defer cancel()
	behind, err := e.topicManager.GroupPredatesGrowth(ctx, e.layout) // this instance may have started after the growth
	return behind && err == nil
}

// prepareNextRound determines the tasks for the changed sources.
func (e *Engine) prepareNextRound(ctx context.Context) error {
	e.health.setPhase("for its source topics")
	e.resetRound()
	// The new layout would adopt the generation of a restore that this instance has missed.
	control := e.newInventoryWatch()
	switch err := client.Retry(ctx, e.cfg.Log, func() error { return control.CheckRestore(ctx) }); {
	case errors.Is(err, inventory.ErrMustWait): // the next round notices the changed sources again
		return e.awaitDeployment(ctx)
	case err != nil:
		return err
	}
	for {
		// A stale partition count is refused once another instance has recorded the new one in the inventory.
		err := e.prepareTopics(ctx)
		if err == nil || time.Since(e.grownAt) > staleMetadataTimeout {
			return err
		}
		e.cfg.Log.Info("cannot prepare the topics for the added partitions; retrying", "error", err)
		if err := e.backOff(ctx); err != nil {
			return err
		}
	}
}

func (e *Engine) backOff(ctx context.Context) error {
	return sleep.For(ctx, min(e.patterns.interval(), time.Second))
}
