package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// openTxnWait is how long a bounded run waits at startup for open transactions in its source topics. A broker
// acknowledges a commit before it writes the transaction markers, so without the wait a run could miss the last output
// of the preceding run.
const openTxnWait = 5 * time.Second

// sourceTopics returns the app's input topics, excluding repartition topics.
func sourceTopics(plan *graph.Plan) (names []string) {
	for _, s := range plan.Subs {
		for _, n := range s.Sources {
			if n.Kind == graph.Source {
				names = append(names, n.Topic)
			}
		}
	}
	return names
}

// internalTopics returns the app's changelog and repartition topics.
func internalTopics(plan *graph.Plan) (names []string) {
	for _, s := range plan.Subs {
		for _, n := range slices.Concat(s.Stores, s.Databases) {
			names = append(names, plan.ChangelogTopic(n))
		}
		for _, n := range s.Repartitions {
			names = append(names, plan.RepartitionTopic(n))
		}
	}
	return names
}

// inputEnds returns the end offsets of a bounded run's inputs. The run stops at those of the source topics. In a repartition topic, they
// separate its own records from those of earlier runs.
func inputEnds(ctx context.Context, cfg *Config, lister client.OffsetLister) (kadm.ListedOffsets, error) {
	ends, err := sourceEnds(ctx, cfg, lister)
	var repartitions []string
	for _, s := range cfg.Plan.Subs {
		for _, n := range s.Repartitions {
			repartitions = append(repartitions, cfg.Plan.RepartitionTopic(n))
		}
	}
	if err != nil || len(repartitions) == 0 {
		return ends, err
	}
	all, err := listOffsets(ctx, cfg, lister.ListEndOffsets, repartitions)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, ends)
	return all, nil
}

// sourceEnds returns the last stable offsets of the source topics, after waiting up to openTxnWait for them to reach
// the current high watermarks.
func sourceEnds(ctx context.Context, cfg *Config, ends client.OffsetLister) (kadm.ListedOffsets, error) {
	names := sourceTopics(cfg.Plan)
	written, err := listOffsets(ctx, cfg, ends.ListEndOffsets, names)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(openTxnWait)
	backoff := sleep.Backoff{Min: 5 * time.Millisecond, Max: openTxnWait}
	for {
		stable, err := listOffsets(ctx, cfg, ends.ListCommittedOffsets, names)
		if err != nil || covers(stable, written) || time.Now().After(deadline) {
			return stable, err
		}
		if backoff.Wait(ctx) != nil {
			return nil, ctx.Err()
		}
	}
}

// listOffsets calls list for the named topics and retries transient errors.
func listOffsets(
	ctx context.Context, cfg *Config, list func(context.Context, ...string) (kadm.ListedOffsets, error), names []string,
) (offsets kadm.ListedOffsets, err error) {
	err = client.Retry(ctx, cfg.Log, func() error {
		if offsets, err = list(ctx, names...); err != nil {
			return err
		}
		return offsets.Error()
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the end offsets of the input topics: %w", err)
	}
	return offsets, nil
}

// covers reports whether a is at least b in every partition of b.
func covers(a, b kadm.ListedOffsets) bool {
	all := true
	b.Each(func(o kadm.ListedOffset) {
		at, ok := a.Lookup(o.Topic, o.Partition)
		all = all && ok && at.Offset >= o.Offset
	})
	return all
}

func (e *Engine) ends() client.OffsetLister { return client.OffsetLister{Client: e.client} }
