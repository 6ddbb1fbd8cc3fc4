package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// errMatchChanged stops the workers when the set of topics that match the source patterns changes.
var errMatchChanged = errors.New("the topics that match the source patterns have changed")

// A changed match must be seen matchConfirmations times in a row, because broker metadata can be briefly inconsistent.
const matchConfirmations = 3

// patternWatcher resolves pattern subscriptions to topics and detects when the matching topics change.
type patternWatcher struct {
	cfg      *Config
	health   *health
	declared *graph.Plan // the plan as built, with its patterns unexpanded

	// The goroutine of Engine.Run writes these fields between rounds, when no watch is running.
	matched *topics.Match
	matcher *topics.Manager

	rejected         atomic.Int64 // number of matching topics that cannot be consumed
	loggedRejections sync.Map     // keyed by topic and cause
}

// hasPatterns reports whether the topology reads topics by pattern.
func (p *patternWatcher) hasPatterns() bool { return len(p.declared.Patterns()) > 0 }

// resolve waits until every pattern matches a topic, and returns the plan expanded for the matching topics and the
// topics that no longer match. It takes ownership of k.
func (p *patternWatcher) resolve(ctx context.Context, k *topics.Manager) (plan *graph.Plan, gone []string, _ error) {
	before := p.matched
	k.Plan = p.declared
	for logged := false; ; {
		err := client.Retry(ctx, p.cfg.Log, func() (err error) {
			p.matched, err = k.Agree(ctx)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		p.logRejected(p.matched)
		n := p.matched.UnmatchedPattern(p.declared)
		if n == nil {
			break
		}
		p.health.setPhase(fmt.Sprintf("for a topic that matches %q", n.Name))
		if !logged {
			logged = true
			p.cfg.Log.Info("waiting for a topic that matches the source pattern", "pattern", n.Name)
		}
		if err := sleep.For(ctx, p.interval()); err != nil {
			return nil, nil, err
		}
	}
	plan, p.matcher = p.declared.Expand(p.matched.Topics), k
	plan.KeepPartitionCounts(p.matched.Partitions)
	p.cfg.Log.Info("subscribing to the topics that match the source patterns", "topics", sourceTopics(plan))
	if before != nil {
		_, gone = p.matched.Diff(before)
	}
	return plan, gone, nil
}

func (p *patternWatcher) interval() time.Duration {
	return cmp.Or(p.cfg.Replaced.WatchEvery, topics.WatchEvery)
}

// logRejected logs why matching topics are not consumed, once per topic and cause.
func (p *patternWatcher) logRejected(m *topics.Match) {
	p.rejected.Store(int64(len(m.Rejected)))
	for topic, cause := range m.Rejected {
		if _, logged := p.loggedRejections.LoadOrStore(topic+cause.Error(), true); !logged {
			p.cfg.Log.Error("a source pattern skips a topic that matches it",
				"topic", topic, "because", cause)
		}
	}
}

// watch returns a child of ctx that is canceled with errMatchChanged when the matching topics change. The caller must
// call stop.
func (p *patternWatcher) watch(ctx context.Context, bounded bool) (round context.Context, stop func()) {
	if !p.hasPatterns() || bounded {
		return ctx, func() {}
	}
	round, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if p.awaitChange(round) {
			cancel(errMatchChanged)
		}
	}()
	return round, func() {
		cancel(nil)
		<-done
	}
}

// awaitChange blocks until the matching topics change. It returns false if ctx is done first.
func (p *patternWatcher) awaitChange(ctx context.Context) bool {
	every := p.interval()
	for seen, wait := 0, every; sleep.For(ctx, wait) == nil; {
		m, err := p.matcher.Match(ctx)
		if err != nil { // the workers report broker errors
			continue
		}
		p.logRejected(m)
		if m.Same(p.matched) {
			seen, wait = 0, every
			continue
		}
		if seen++; seen == matchConfirmations {
			added, gone := m.Diff(p.matched)
			p.cfg.Log.Info("the topics that match the source patterns have changed; committing and restarting the workers",
				"new", added, "gone", gone)
			return true
		}
		wait = min(every, time.Second)
	}
	return false
}

// changed reports whether the topics that match now differ from the subscribed topics.
func (p *patternWatcher) changed(ctx context.Context) bool {
	if !p.hasPatterns() {
		return false
	}
	m, err := p.matcher.Match(ctx)
	return err == nil && !m.Same(p.matched)
}
