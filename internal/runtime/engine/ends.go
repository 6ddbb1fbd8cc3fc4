package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// settling is how long a bounded run waits at its start for transactions that are
// open in its sources. A broker answers a commit before it has written the
// transaction's markers: without waiting, a run could miss the last results of the
// one that ended just before it.
const settling = 5 * time.Second

// sources are the topics that others write and the app reads.
func (e *Engine) sources() (names []string) {
	for _, s := range e.cfg.Plan.Subs {
		for _, n := range s.Sources {
			if n.Kind == graph.Source {
				names = append(names, n.Topic)
			}
		}
	}
	return names
}

// internalTopics are those that only the app writes.
func (e *Engine) internalTopics() (names []string) {
	for _, s := range e.cfg.Plan.Subs {
		for _, n := range slices.Concat(s.Stores, s.Databases) {
			names = append(names, e.cfg.Plan.ChangelogTopic(n))
		}
		for _, n := range s.Repartitions {
			names = append(names, e.cfg.Plan.RepartitionTopic(n))
		}
	}
	return names
}

// sourceEnds is what the sources hold now: what is committed, or about to be.
func (e *Engine) sourceEnds(ctx context.Context) (kadm.ListedOffsets, error) {
	names := e.sources()
	written, err := e.listed(ctx, e.admin.ListEndOffsets, names)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(settling)
	for wait := 5 * time.Millisecond; ; wait *= 2 {
		stable, err := e.listed(ctx, e.admin.ListCommittedOffsets, names)
		if err != nil || covers(stable, written) || time.Now().After(deadline) {
			return stable, err
		}
		if sleep.For(ctx, wait) != nil {
			return nil, ctx.Err()
		}
	}
}

// listed asks for offsets of topics.
func (e *Engine) listed(
	ctx context.Context, ask func(context.Context, ...string) (kadm.ListedOffsets, error), names []string,
) (offsets kadm.ListedOffsets, err error) {
	err = client.Persist(ctx, e.cfg.Log, func() error {
		if offsets, err = ask(ctx, names...); err != nil {
			return err
		}
		return offsets.Error()
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the ends of the sources: %w", err)
	}
	return offsets, nil
}

// covers reports whether a reaches b in every partition.
func covers(a, b kadm.ListedOffsets) bool {
	all := true
	b.Each(func(o kadm.ListedOffset) {
		at, ok := a.Lookup(o.Topic, o.Partition)
		all = all && ok && at.Offset >= o.Offset
	})
	return all
}
