package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// Compare compares the topology, whose patterns must be expanded, with the application's state in Kafka. It changes nothing.
func (k *Manager) Compare(ctx context.Context) (*releasecheck.Comparison, error) {
	l, err := k.SourceLayout(ctx)
	if err != nil {
		return nil, err
	}
	has, err := k.ReadInventory(ctx)
	if err != nil {
		return nil, err
	}
	c, _, err := k.decide(ctx, l, has, true)
	if err != nil || c.Verdict != releasecheck.NeedsRestore {
		return c, err
	}
	// Show what that restore does, which may resize repartition topics that a start would keep.
	restored, err := restoredLayout(k.Plan, k.deployment(has), k.deployment(has))
	if err != nil || maps.Equal(restored.Counts, l.Counts) {
		return c, err
	}
	c, _, err = k.decide(ctx, restored, has, true)
	return c, err
}

// For returns a manager that compares another topology of the application, with the same client.
func (k *Manager) For(p *graph.Plan) *Manager {
	return &Manager{
		Client: k.Client, Admin: k.Admin, Catalog: k.Catalog, Plan: p, Revisions: k.Revisions, Log: k.Log, Inventory: k.Inventory,
		Captured: k.Captured,
	}
}

// decide compares the topology with the state in Kafka, for plans, deployments, the doctor and startup. all is as for gatherFacts.
func (k *Manager) decide(
	ctx context.Context, l *Layout, has *inventory.Inventory, all bool,
) (*releasecheck.Comparison, releasecheck.Facts, error) {
	facts, err := k.gatherFacts(ctx, l, has, all)
	if err != nil {
		return nil, facts, err
	}
	c := releasecheck.Compare(k.Plan, l.Tasks, has, facts)
	l.Added = k.added(has)
	err = CheckReplacedInputs(ctx, k.Client, k.Plan, l, false)
	if refused, ok := errors.AsType[*inventory.RefusedError](err); ok {
		c.RequireRestore(remedy.ProblemOf(refused.Err)) // a restore commits the watermarks with the offsets of the new inputs
		err = nil
	}
	return c, facts, err
}

// ReadInventory returns the current inventory, or nil if there is none.
func (k *Manager) ReadInventory(ctx context.Context) (has *inventory.Inventory, _ error) {
	if t, err := k.find(ctx, k.Inventory.Topic); err != nil || t == nil {
		return nil, err
	}
	err := retryUnknownTopic(ctx, func() (err error) {
		has, _, _, err = k.Inventory.Read(ctx)
		return err
	})
	return has, err
}

// gatherFacts reads what releasecheck.Compare needs from the brokers. Unless all is set, it leaves out what cannot change whether
// the topology may start, and the partition counts, which Prepare checks along with the topic configs.
func (k *Manager) gatherFacts(ctx context.Context, l *Layout, has *inventory.Inventory, all bool) (f releasecheck.Facts, err error) {
	// Positions are read first: another instance of this topology creates its topics before it commits, so they cannot count as new.
	if err := k.gatherProgress(ctx, l, has, k.HasMembers, &f); err != nil {
		return f, err
	}
	names := slices.Sorted(maps.Keys(inventory.Of(k.Plan, l.Tasks)))
	if err := k.Catalog.Load(ctx, slices.Concat(names, k.Plan.EditTopics())...); err != nil {
		return f, err
	}
	f.IDs = k.topicIDs(l)
	k.gatherUnrecorded(ctx, has, all, &f)
	if err := k.gatherOffsets(ctx, l, &f); err != nil {
		return f, err
	}
	if all {
		k.gatherSizes(ctx, slices.Concat(names, has.Names()), &f)
	}
	if f.Empty, err = k.emptyUnrecorded(ctx, has, f.IDs); err != nil {
		return f, err
	}
	changes := releasecheck.Compare(k.Plan, l.Tasks, has, f).Changes
	var inputs []string // of refused views
	for _, change := range changes {
		if len(change.Problems) > 0 {
			inputs = append(inputs, change.UnlessEmpty...)
		}
	}
	for _, change := range changes {
		matters := len(change.Problems) > 0 || len(change.Migrate) > 0 || slices.Contains(inputs, change.Stored)
		if change.Stored != "" && !f.Empty[change.Stored] && (matters || all && change.Role == inventory.Changelog) {
			if f.Empty[change.Stored], err = k.isEmpty(ctx, change); err != nil {
				return f, fmt.Errorf("cannot check whether internal topic %s holds data: %w", change.Stored, err)
			}
		}
	}
	return f, k.gatherUndrained(ctx, l, has, k.HasMembers, &f)
}

// gatherUndrained finds unprocessed records in the topics that the topology keeps, but needs drained.
func (k *Manager) gatherUndrained(
	ctx context.Context, l *Layout, has *inventory.Inventory, isRunning func(context.Context) (bool, error), f *releasecheck.Facts,
) error {
	for _, change := range releasecheck.Compare(k.Plan, l.Tasks, has, *f).Changes { // depends on f.Empty, so an earlier result would not do
		if !change.MustDrain {
			continue
		}
		running, err := isRunning(ctx)
		if err == nil && !running {
			f.Unprocessed[change.Stored], err = k.hasUnprocessed(ctx, change.Stored)
		}
		if err != nil {
			return fmt.Errorf("cannot check whether repartition topic %s has unprocessed records: %w", change.Stored, err)
		}
	}
	return nil
}

// emptyUnrecorded tells which of the existing topics are empty and missing from the inventory. An administrator has created them for
// an application that may not, so they are as new as topics that do not exist.
func (k *Manager) emptyUnrecorded(ctx context.Context, has *inventory.Inventory, ids map[string]string) (_ map[string]bool, err error) {
	empty, recorded := map[string]bool{}, has.Names()
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		if len(recorded) == 0 || slices.Contains(recorded, name) {
			continue
		}
		if empty[name], err = k.isEmpty(ctx, releasecheck.Change{Topic: name, Stored: name}); err != nil {
			return nil, fmt.Errorf("cannot check whether internal topic %s holds data: %w", name, err)
		}
	}
	return empty, nil
}

// topicIDs returns the IDs of the topology's internal topics that are known to exist.
func (k *Manager) topicIDs(l *Layout) map[string]string {
	ids := map[string]string{}
	for name := range inventory.Of(k.Plan, l.Tasks) {
		if k.Catalog.Known(name) != nil {
			ids[name] = k.Catalog.ID(name).String()
		}
	}
	return ids
}

// gatherOffsets reads the committed offsets of the tasks whose stores emit as the watermark advances.
func (k *Manager) gatherOffsets(ctx context.Context, l *Layout, f *releasecheck.Facts) error {
	parts := map[string][]int32{}
	f.Ends = map[string][]int64{}
	for _, s := range k.Plan.Subs {
		written := false
		for _, n := range s.Stores {
			if topic := k.Plan.ChangelogTopic(n); n.ResumesFromWatermark() {
				ends, err := k.endOffsets(ctx, topic)
				if err != nil {
					return err
				}
				f.Ends[topic], written = ends, written || len(ends) > 0 && slices.Max(ends) > 0
			}
		}
		for _, n := range s.Sources {
			topic := k.Plan.TopicOf(n)
			if t := k.Catalog.Known(topic); t != nil && written {
				for p := range min(t.Partitions, l.Partitions(topic)) {
					parts[topic] = append(parts[topic], p)
				}
			}
		}
	}
	if len(parts) == 0 {
		return nil
	}
	// Offsets are read last: a task commits them, with metadata, before or along with its first state.
	got, err := client.CommittedSoFar(ctx, k.Client, k.Catalog, k.Plan.App, parts)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	for _, topic := range slices.Sorted(maps.Keys(got)) {
		for _, p := range parts[topic] {
			f.Offsets = append(f.Offsets, got[topic][p])
		}
	}
	return err
}

// endOffsets returns the end offsets of a topic by partition, or nil if it does not exist.
func (k *Manager) endOffsets(ctx context.Context, topic string) ([]int64, error) {
	if k.Catalog.Known(topic) == nil {
		return nil, nil
	}
	listed, err := k.Admin.ListEndOffsets(ctx, topic)
	// A topic that another instance has only just created may be unknown to a broker.
	if err = errors.Join(err, listed.Error()); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, fmt.Errorf("cannot read the end offsets of internal topic %s: %w", topic, err)
	}
	ends := make([]int64, len(listed[topic]))
	for p := range ends {
		ends[p] = listed[topic][int32(p)].Offset
	}
	return ends, nil
}

// gatherSizes reads the partition counts of internal topics and, if the brokers allow it, their sizes.
func (k *Manager) gatherSizes(ctx context.Context, names []string, f *releasecheck.Facts) {
	f.Partitions, f.Bytes = map[string]int32{}, map[string]int64{}
	var set kadm.TopicsSet
	for _, name := range names {
		if t, _ := k.find(ctx, name); t != nil { // errors for the topology's own topics were already reported
			f.Partitions[name] = t.Partitions
			for p := range t.Partitions {
				set.Add(name, p)
			}
		}
	}
	if len(set) == 0 {
		return
	}
	dirs, _ := k.Admin.DescribeAllLogDirs(ctx, set) // needs Describe on the cluster; sizes are only informative
	largest := map[client.TopicPartition]int64{}    // of the replicas
	dirs.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			largest[client.Partition(p.Topic, p.Partition)] = max(largest[client.Partition(p.Topic, p.Partition)], p.Size)
		})
	})
	for p, size := range largest {
		f.Bytes[p.Topic] += size
	}
}

// isEmpty reports whether a topic has no data that a task would read.
func (k *Manager) isEmpty(ctx context.Context, change releasecheck.Change) (bool, error) {
	topic := change.Stored
	bounds, err := topicio.Bounds(ctx, k.Client, topicio.HighWatermark, topic)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return change.Topic == "", nil // an orphan was deleted; a topic in use is unknown only to this broker
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return false, nil
	case err != nil:
		return false, err
	}
	empty := bounds.IsEmpty()
	if change.Role != inventory.Repartition {
		return empty, nil
	}
	// A repartition topic stays drained only if nothing writes it.
	if running, err := k.HasMembers(ctx); running || err != nil || empty {
		return !running, err
	}
	unprocessed, err := k.hasUnprocessed(ctx, topic)
	return !unprocessed, err
}
