package tombstones

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/topics"
)

// restartTimeout bounds how long WarnAtRestart delays a start.
const restartTimeout = 5 * time.Second

// WarnAtRestart warns of sources whose tombstones may have expired since the job's committed offsets. It reads records only if unread
// ones are older than delete.retention.ms. Unlike a restore it compares no keys, which would take too long, so it can only warn.
func WarnAtRestart(ctx context.Context, k *topics.Manager, opts []kgo.Opt) {
	limited, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	opts = append([]kgo.Opt{kgo.FetchMaxWait(100 * time.Millisecond)}, opts...)
	for _, n := range k.Plan.Nodes {
		if n.Kind != graph.Source || n.ServesEdits() {
			continue
		}
		policy, stores := policyOf(k.Catalog, n.Topic), k.Plan.TombstoneReaders(n)
		if !policy.known || !policy.compacts || len(stores) == 0 {
			continue
		}
		overdue, err := overdueAtRestart(limited, k, n.Topic, policy.retention)
		if err != nil && ctx.Err() == nil {
			k.Log.Info("cannot check a compacted source for expired tombstones", "topic", n.Topic, "error", err)
		}
		missing, err := topicio.FindMissing(limited, opts, overdue)
		if missing == nil && err == nil || ctx.Err() != nil {
			continue
		}
		evidence := "unread records are older than delete.retention.ms, and too many or too slow to check"
		if missing != nil {
			evidence = fmt.Sprintf("compaction has removed the unread offset %d of partition %d", missing.Offset, missing.Partition)
		}
		k.Log.Warn("tombstones of a compacted source may have expired unread. If the application was stopped or behind for longer than "+
			"delete.retention.ms, rows that were deleted meanwhile stay for good: write their tombstones again, or run streamrun reset",
			"topic", n.Topic, "stores", declaredNames(stores), "delete_retention", policy.retention, "because", evidence)
	}
}

// overdueAtRestart returns the unread offsets of a topic that precede its first record younger than retention.
func overdueAtRestart(ctx context.Context, k *topics.Manager, topic string, retention time.Duration) (topicio.Ranges, error) {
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

func declaredNames(stores []*graph.Node) (names []string) {
	for _, n := range stores {
		names = append(names, n.Declared())
	}
	return names
}
