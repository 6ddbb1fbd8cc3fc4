package changeplan

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/tombstones"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/storage/topics"
)

// checkTombstones refuses a savepoint whose restore would bring back deleted rows, as the restore itself does.
func checkTombstones(ctx context.Context, job *command.Job, k *topics.Manager, sp *savepoint.Savepoint, c *releasecheck.Comparison) error {
	brokers, err := k.Admin.BrokerMetadata(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the cluster ID: %w", err)
	}
	if brokers.Cluster != sp.Manifest.Cluster {
		return nil // only the restore is told the offsets on another cluster
	}
	checker := tombstones.Checker{Saved: sp, Topics: k, Options: job.Client, Changes: c.Changes}
	for _, n := range k.Plan.Nodes {
		if n.Kind != graph.Source || n.ServesEdits() {
			continue
		}
		offsets, ok := savedOffsets(k, sp.Manifest, n.Topic)
		if !ok {
			continue
		}
		found, err := checker.Check(ctx, tombstones.Source{Node: n, Offsets: offsets, Same: true})
		if err != nil {
			return err
		}
		if c.Warnings = append(c.Warnings, found.Notes...); found.Gap != "" {
			c.Refuse(found.Refusal())
		}
	}
	return nil
}

// savedOffsets returns the offsets at which a restore resumes a source, if the savepoint determines them. A partition that was added
// later starts at 0, and a topic that the job also writes resumes at its end, unless it holds the replies of a saga.
func savedOffsets(k *topics.Manager, m *savepoint.Manifest, topic string) (offsets []int64, ok bool) {
	t, _ := m.Topic(topic)
	if !t.Source || t.Sink && !k.Plan.IsReplyTopic(topic) || t.ID != k.Catalog.ID(topic).String() {
		return nil, false
	}
	offsets = make([]int64, k.Catalog.Known(topic).Partitions)
	for _, o := range m.Offsets {
		if o.Topic == topic && o.Offset >= 0 && int(o.Partition) < len(offsets) {
			offsets[o.Partition], ok = o.Offset, true
		}
	}
	return offsets, ok
}
