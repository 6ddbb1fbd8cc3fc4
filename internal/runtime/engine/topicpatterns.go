package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// errMatchChanged stops the workers when the set of topics that match the source patterns changes.
var errMatchChanged = errors.New("the topics that match the source patterns have changed")

// A changed match must be seen matchConfirmations times in a row, because broker metadata can be briefly inconsistent.
// If the group subscribes to different topics for longer than groupMismatchTimeout, the topologies are considered
// incompatible.
const (
	matchConfirmations   = 3
	groupMismatchTimeout = time.Minute
)

// hasPatterns reports whether the topology reads topics by pattern.
func (e *Engine) hasPatterns() bool { return len(e.described.Patterns()) > 0 }

// resolve waits until every pattern matches a topic, and returns the plan expanded for the matching topics and the
// topics that no longer match. It takes ownership of k.
func (e *Engine) resolve(ctx context.Context) error {
	if !e.hasPatterns() {
		return nil
	}
	before, k := e.matched, e.newTopicManager()
	k.Plan = e.described
	for logged := false; ; {
		err := client.Persist(ctx, e.cfg.Log, func() (err error) {
			e.matched, err = k.Agree(ctx)
			return err
		})
		if err != nil {
			return err
		}
		e.logRejected(e.matched)
		n := e.matched.Lacks(e.described)
		if n == nil {
			break
		}
		e.phase.Store(fmt.Sprintf("for a topic that matches %q", n.Name))
		if !logged {
			logged = true
			e.cfg.Log.Info("waiting for a topic that matches the source pattern", "pattern", n.Name)
		}
		if err := sleep.For(ctx, e.interval()); err != nil {
			return err
		}
	}
	e.cfg.Plan, e.matcher = e.described.Expand(e.matched.Topics), k
	e.cfg.Plan.Keep(e.matched.Partitions)
	e.cfg.Log.Info("subscribing to the topics that match the source patterns", "topics", e.sourceTopics())
	if before != nil && e.metrics != nil {
		_, gone := e.matched.Beside(before)
		for _, topic := range gone {
			e.metrics.Forget(topic)
		}
	}
	return nil
}

func (e *Engine) interval() time.Duration {
	return cmp.Or(e.cfg.Replaced.WatchEvery, topics.WatchEvery)
}

// logRejected logs why matching topics are not consumed, once per topic and cause.
func (e *Engine) logRejected(m *topics.Match) {
	e.refused.Store(int64(len(m.Refused)))
	for topic, cause := range m.Refused {
		if _, logged := e.toldRefused.LoadOrStore(topic+cause.Error(), true); !logged {
			e.cfg.Log.Error("skipping a topic that matches a source pattern", "topic", topic, "because", cause)
		}
	}
}

// watch returns a child of ctx that is canceled with errMatchChanged when the matching topics change. The caller must
// call stop.
func (e *Engine) watch2(ctx context.Context, bounded bool) (round context.Context, stop func()) {
	if !e.hasPatterns() || bounded {
		return ctx, func() {}
	}
	round, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if e.awaitChange(round) {
			cancel(errMatchChanged)
		}
	}()
	return round, func() {
		cancel(nil)
		<-done
	}
}

// awaitChange blocks until the matching topics change. It returns false if ctx is done first.
func (e *Engine) awaitChange(ctx context.Context) bool {
	every := e.interval()
	for seen, wait := 0, every; sleep.For(ctx, wait) == nil; {
		m, err := e.matcher.Match(ctx)
		if err != nil { // the workers report broker errors
			continue
		}
		e.logRejected(m)
		if m.Same(e.matched) {
			seen, wait = 0, every
			continue
		}
		if seen++; seen == matchConfirmations {
			added, gone := m.Beside(e.matched)
			e.cfg.Log.Info("the matching topics have changed; committing and restarting the workers", "new", added, "gone", gone)
			return true
		}
		wait = min(every, time.Second)
	}
	return false
}

// changed reports whether the topics that match now differ from the subscribed topics.
func (e *Engine) changed(ctx context.Context) bool {
	if !e.hasPatterns() {
		return false
	}
	m, err := e.matcher.Match(ctx)
	return err == nil && !m.Same(e.matched)
}

// shouldRestart reports whether to start another round after one ended with err, and otherwise returns the error to
// exit with. It restarts if the matching topics changed, or while other group members have yet to notice a change.
func (e *Engine) shouldRestart(ctx, round context.Context, err error) (more bool, _ error) {
	var other *assignor.TopologyError
	var grown *topics.GrowthError
	switch {
	case !e.hasPatterns(), ctx.Err() != nil, isCrash(err), errors.Is(err, errRunComplete):
		return false, err
	case errors.Is(context.Cause(round), errMatchChanged), errors.As(err, &grown) && grown.Matched:
		e.differing = time.Time{}
	case errors.As(err, &other):
		if e.differing.IsZero() {
			e.differing = time.Now()
		}
		if time.Since(e.differing) > groupMismatchTimeout {
			return false, err
		}
		e.cfg.Log.Info("other group members match different topics than this instance; retrying", "error", err)
		if sleep.For(ctx, min(e.interval(), time.Second)) != nil {
			return false, ctx.Err()
		}
	default: // a deleted topic can fail the workers before the watcher notices the change
		if err == nil || !e.changed(ctx) {
			return false, err
		}
		e.cfg.Log.Warn("the workers failed and the matching topics have changed; restarting with the new topics", "error", err)
	}
	e.phase.Store("for the topics that match its patterns")
	e.resetRound()
	err = e.prepareTopics(ctx)
	return err == nil, err
}
