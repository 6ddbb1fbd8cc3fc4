package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// addedSources lists the source topics that the deployed release is known not to read.
func (k *Manager) addedSources(has *inventory.Inventory) (added []string) {
	if has == nil || has.Outline == nil {
		return nil
	}
	for _, n := range k.Plan.Nodes {
		if n.Kind == graph.Source && !n.ServesEdits() && !n.Matched && !has.Outline.Reads(n.Topic) {
			added = append(added, n.Topic)
		}
	}
	return added
}

// gatherLosses sets f.Losses. An added source begins at its first record, or at the offsets that an earlier release has left.
func (k *Manager) gatherLosses(ctx context.Context, added []string, f *releasecheck.Facts) error {
	f.Losses = map[string]releasecheck.Loss{}
	for _, topic := range added {
		left := slices.DeleteFunc(slices.Clone(f.Positions), func(o checkpoint.Offset) bool { return o.Topic != topic || o.Offset < 0 })
		var err error
		if f.Losses[topic], err = k.lossOf(ctx, topic, left); err != nil {
			return fmt.Errorf("cannot check whether the added source %s has lost records: %w", topic, err)
		}
	}
	return nil
}

func (k *Manager) lossOf(ctx context.Context, topic string, left []checkpoint.Offset) (releasecheck.Loss, error) {
	if k.WillCreate(topic) {
		return releasecheck.NoLoss, nil
	}
	starts, err := topicio.List(ctx, k.Client, topicio.LogStart, topic)
	if err != nil {
		return releasecheck.NoLoss, err
	}
	for p, start := range starts {
		switch {
		case len(left) == 0 && start > 0:
			return releasecheck.LostStart, nil
		case slices.ContainsFunc(left, func(o checkpoint.Offset) bool { return o.Partition == p.Partition && o.Offset < start }):
			return releasecheck.LostUnread, nil
		}
	}
	configs, _ := k.Catalog.Configs(topic) // without the permission, nothing is known of compaction
	if len(left) == 0 || !strings.Contains(configs["cleanup.policy"], "compact") {
		return releasecheck.NoLoss, nil
	}
	overdue, err := k.Overdue(ctx, topic, k.Catalog.DeleteRetention(topic))
	if err != nil {
		return releasecheck.NoLoss, err
	}
	if gap, err := topicio.FindMissing(ctx, k.Inventory.Options, overdue); err != nil || gap == nil {
		return releasecheck.NoLoss, err
	}
	return releasecheck.LostTombstones, nil
}

// AcceptedGap returns the unread offsets of a topic that precede the last restore, if that has accepted gaps. It must follow Prepare.
func (k *Manager) AcceptedGap(ctx context.Context, topic string) (topicio.Ranges, error) {
	if k.current == nil || k.current.Restored == nil || k.current.Restored.GapAccepted.IsZero() {
		return nil, nil
	}
	return k.Overdue(ctx, topic, time.Since(k.current.Restored.GapAccepted))
}

// Overdue returns the unread offsets of a topic that precede its first record younger than retention.
func (k *Manager) Overdue(ctx context.Context, topic string, retention time.Duration) (topicio.Ranges, error) {
	cutoff := time.Now().Add(-retention).UnixMilli()
	if cutoff <= 0 { // tombstones are kept forever
		return nil, nil
	}
	var partitions []int32
	for p := range k.Catalog.Known(topic).Partitions {
		partitions = append(partitions, p)
	}
	committed, err := client.CommittedSoFar(ctx, k.Client, k.Catalog, k.Plan.App, map[string][]int32{topic: partitions})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	partitions = slices.DeleteFunc(partitions, func(p int32) bool { return committed[topic][p].Offset <= 0 }) // they gave no rows
	if len(partitions) == 0 {
		return nil, nil
	}
	recent, err := k.Admin.ListOffsetsAfterMilli(ctx, cutoff, topic) // the end offset if there is no such record
	if err = errors.Join(err, recent.Error()); err != nil {
		return nil, err
	}
	overdue := topicio.Ranges{}
	for _, p := range partitions {
		overdue[client.Partition(topic, p)] = topicio.Range{From: committed[topic][p].Offset, To: recent[topic][p].Offset}
	}
	return overdue, nil
}
