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

// errOthers ends the workers when other topics match the patterns than those that are read.
var errOthers = errors.New("other topics match the patterns of the topology")

// How many looks in a row must find other topics, since brokers may differ for a moment; and for how long the group may
// read other topics than this instance, until that is taken for a topology that differs for good.
const (
	surely  = 3
	differs = time.Minute
)

// hasPatterns reports whether the topology reads topics by pattern.
func (e *Engine) hasPatterns() bool { return len(e.described.Patterns()) > 0 }

// match finds the topics that patterns match, waits until there are any, and makes the plan for them.
func (e *Engine) match(ctx context.Context) error {
	if !e.hasPatterns() {
		return nil
	}
	before, k := e.matched, e.newKeeper()
	k.Plan = e.described
	for told := false; ; {
		err := client.Persist(ctx, e.cfg.Log, func() (err error) {
			e.matched, err = k.Agree(ctx)
			return err
		})
		if err != nil {
			return err
		}
		e.tellRefused(e.matched)
		n := e.matched.Lacks(e.described)
		if n == nil {
			break
		}
		e.phase.Store(fmt.Sprintf("for a topic that matches %q", n.Name))
		if !told {
			told = true
			e.cfg.Log.Info("waiting for a topic that matches a pattern of the topology: there is none yet", "pattern", n.Name)
		}
		if err := sleep.For(ctx, e.watchEvery()); err != nil {
			return err
		}
	}
	e.cfg.Plan, e.matcher = e.described.Expand(e.matched.Topics), k
	e.cfg.Plan.Keep(e.matched.Partitions)
	e.cfg.Log.Info("reading the topics that match", "topics", e.sources())
	if before != nil && e.metrics != nil {
		_, gone := e.matched.Beside(before)
		for _, topic := range gone {
			e.metrics.Forget(topic)
		}
	}
	return nil
}

func (e *Engine) watchEvery() time.Duration {
	return cmp.Or(e.cfg.Replaced.WatchEvery, topics.WatchEvery)
}

// tellRefused says once of each topic why it is not read although it matches.
func (e *Engine) tellRefused(m *topics.Match) {
	e.refused.Store(int64(len(m.Refused)))
	for topic, why := range m.Refused {
		if _, told := e.toldRefused.LoadOrStore(topic+why.Error(), true); !told {
			e.cfg.Log.Error("a topic matches a pattern and is not read", "topic", topic, "because", why)
		}
	}
}

// round returns a context that ends with ctx, or when other topics match. stop gives it back.
func (e *Engine) round(ctx context.Context, bounded bool) (round context.Context, stop func()) {
	if !e.hasPatterns() || bounded {
		return ctx, func() {}
	}
	round, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if e.awaitOthers(round) {
			cancel(errOthers)
		}
	}()
	return round, func() {
		cancel(nil)
		<-done
	}
}

// awaitOthers reports whether other topics match before ctx ends.
func (e *Engine) awaitOthers(ctx context.Context) bool {
	every := e.watchEvery()
	for seen, wait := 0, every; sleep.For(ctx, wait) == nil; {
		m, err := e.matcher.Match(ctx)
		if err != nil { // brokers that cannot be asked are the workers' concern
			continue
		}
		e.tellRefused(m)
		if m.Same(e.matched) {
			seen, wait = 0, every
			continue
		}
		if seen++; seen == surely {
			added, gone := m.Beside(e.matched)
			e.cfg.Log.Info("other topics match than are read: the workers commit, and start again with those", "new", added, "gone", gone)
			return true
		}
		wait = min(every, time.Second)
	}
	return false
}

// othersMatch reports whether other topics match now than are read.
func (e *Engine) othersMatch(ctx context.Context) bool {
	if !e.hasPatterns() {
		return false
	}
	m, err := e.matcher.Match(ctx)
	return err == nil && !m.Same(e.matched)
}

// again readies the next round after one has ended with err, and reports whether there is to be one: when other topics
// match, and while the group still reads others than this instance: the rest of it will notice too.
func (e *Engine) again(ctx, round context.Context, err error) (more bool, _ error) {
	var other *assignor.TopologyError
	var grown *topics.GrowthError
	switch {
	case !e.hasPatterns(), ctx.Err() != nil, isCrash(err), errors.Is(err, errEnded):
		return false, err
	case errors.Is(context.Cause(round), errOthers), errors.As(err, &grown) && grown.Matched:
		e.differing = time.Time{}
	case errors.As(err, &other):
		if e.differing.IsZero() {
			e.differing = time.Now()
		}
		if time.Since(e.differing) > differs {
			return false, err
		}
		e.cfg.Log.Info("the group reads other topics by pattern than this instance; trying again", "error", err)
		if sleep.For(ctx, min(e.watchEvery(), time.Second)) != nil {
			return false, ctx.Err()
		}
	default: // what a topic that is gone does to the workers may show before others match
		if err == nil || !e.othersMatch(ctx) {
			return false, err
		}
		e.cfg.Log.Warn("the workers have stopped, and other topics match: they start again with those", "error", err)
	}
	e.phase.Store("for the topics that match its patterns")
	e.clear()
	err = e.layOut(ctx)
	return err == nil, err
}
