package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// CheckReplacedInputs rejects a topology in which the existing state of a task is fed only by partitions that were never read. That
// task would refuse to start as well, but by then tasks upstream may have committed input into a renamed repartition topic, where the
// previous topology would never find it.
//
// It runs at startup, and again before a task that writes a repartition topic opens, because an instance of the previous topology
// may have written the first state in between. It sends requests only if all inputs of a stateful sub-topology are new.
// Unless created is set, a changelog that the brokers do not know counts as empty.
func CheckReplacedInputs(ctx context.Context, cl *kgo.Client, plan *graph.Plan, l *Layout, created bool) error {
	for _, s := range plan.Subs {
		var inputs []string
		for _, n := range s.Sources {
			inputs = append(inputs, plan.TopicOf(n))
		}
		if len(inputs) == 0 || slices.ContainsFunc(inputs, func(topic string) bool { return !l.Added[topic] }) {
			continue
		}
		for _, n := range s.Stores {
			err := checkStateHasInput(ctx, cl, plan, plan.ChangelogTopic(n), inputs, l)
			if err != nil && (created || !errors.Is(err, kerr.UnknownTopicOrPartition)) {
				return err
			}
		}
	}
	return nil
}

// checkStateHasInput requires a committed offset of some input for each partition of the changelog that has been written to.
func checkStateHasInput(ctx context.Context, cl *kgo.Client, plan *graph.Plan, changelog string, inputs []string, l *Layout) error {
	ends, err := topicio.List(ctx, cl, topicio.HighWatermark, changelog)
	if maps.DeleteFunc(ends, func(_ client.TopicPartition, end int64) bool { return end == 0 }); len(ends) == 0 {
		return err
	}
	// Offsets are read last: a task that is starting on another instance commits them before it writes any state.
	offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, plan.App)
	if err = errors.Join(err, offsets.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot read the committed offsets of consumer group %s: %w", plan.App, err)
	}
	for _, p := range slices.SortedFunc(maps.Keys(ends), client.TopicPartition.Compare) {
		wasRead := func(topic string) bool {
			o, ok := offsets.Lookup(topic, p.Partition)
			return ok && o.At >= 0 || len(offsets[topic]) > 0 && p.Partition >= l.Partitions(topic) // or there is no such partition
		}
		if !slices.ContainsFunc(inputs, wasRead) {
			return &inventory.RefusedError{Err: remedy.NewProblem(fmt.Sprintf("only a restore can keep the watermark of the stateful "+
				"operator that reads topic %s: all of its inputs are new, but changelog %s already holds state", inputs[0], changelog),
				"to keep the state, "+remedy.RenameRepartition.In(plan.Language()),
				"to keep it after another change, "+releasecheck.DeployRemedy,
				"to start with empty state, "+remedy.StartEmpty.In(plan.Language()),
			)}
		}
	}
	return nil
}
