package restore

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/client"
)

// checkUnreadRecords refuses to move state away from source records that are still to be read. They lie where the old partition
// count put them, and would reach a task that no longer has their key's state.
func (r *restore) checkUnreadRecords(ctx context.Context) error {
	for _, in := range r.inputs {
		if in.internal() || !in.stateMoves || len(r.report.problems) > 0 {
			continue
		}
		fmt.Fprintf(r.job.Progress, "  checking the partitions of the unread records of topic %s\n", in.topic)
		scans := partitionScans{}
		for _, o := range in.offsets {
			p, found := client.Partition(o.Topic, o.Partition), int64(-1)
			visit := func(rec *kgo.Record) error {
				misplaced, err := rows.Misplaced(in.node, rec, int32(len(in.offsets)))
				if err != nil {
					return fmt.Errorf("cannot compute the partition of the record in %v, offset %d: %w", p, rec.Offset, err)
				}
				if misplaced {
					found = rec.Offset
					return errEnough
				}
				return nil
			}
			report := func() {
				if found < 0 || len(r.report.problems) > 0 { // one example is enough
					return
				}
				r.report.refuse("%v, offset %d: this unread record belongs in another partition now that the topic has %d "+
					"partitions, so it would be processed without the state of its key"+remedy.List(
					"keep the task count by adding Repartition(name, Partitions(%d)) after the source",
					"use a savepoint that was taken with no lag before the topic grew",
				), p, found, len(in.offsets), in.formerTasks)
			}
			scans[p] = partitionScan{o.Offset, in.ends[o.Partition], visit, report}
		}
		if err := scans.run(ctx, r.job.Client); err != nil {
			return err
		}
	}
	return nil
}
