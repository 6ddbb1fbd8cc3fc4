package tombstones

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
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
		overdue, err := k.Overdue(limited, n.Topic, policy.retention)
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
		k.Log.Warn("tombstones of a compacted source may have expired unread; the job continues. If the application was stopped or "+
			"behind for longer than delete.retention.ms, rows that were deleted meanwhile stay in the listed stores: write their "+
			"tombstones again, or run streamrun reset, which deletes all state and offsets of the application",
			"topic", n.Topic, "stores", declaredNames(stores), "delete_retention", policy.retention, "because", evidence)
	}
}

func declaredNames(stores []*graph.Node) (names []string) {
	for _, n := range stores {
		names = append(names, n.Declared())
	}
	return names
}
