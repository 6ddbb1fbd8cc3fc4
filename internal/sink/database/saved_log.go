package database

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// savedBatchBytes bounds the records that a SavedLog buffers.
const savedBatchBytes = 8 << 20

// A SavedLog applies the records that a savepoint holds of one log partition. It claims the identity that the log had when it was
// saved, so the position in the database makes repeating it harmless.
type SavedLog struct {
	writer   *Writer
	position int64
	batch    []*kgo.Record
	bytes    int
}

// ClaimSaved claims a log partition, which fences its current writer. id is the saved topic ID. Records that the database rejects
// follow the sink's error policy; producer, which must partition manually, writes their dead letters.
func ClaimSaved(
	ctx context.Context, plan *graph.Plan, n *graph.Node, id string, partition int32, catalog *client.Catalog, producer *kgo.Client,
) (*SavedLog, error) {
	var claim *flow.Claim
	err := guarded(ctx, func(ctx context.Context) (err error) {
		claim, err = n.Database.Claim(ctx, plan.ChangelogTopic(n), id, partition)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("database sink %s: cannot claim partition %d of the saved log: %w", n.Name, partition, err)
	}
	deadLetters := &deadLetterBuffer{catalog: catalog}
	task := flow.NewTask(plan.SubOf(n).ID, partition, deadLetters, plan.Names, nil)
	task.App, task.Now = plan.App, func() int64 { return time.Now().UnixMilli() }
	l := &SavedLog{position: claim.Position}
	l.writer = &Writer{
		Node: n, Claim: claim, Task: task, Sleep: sleep.For, Held: func(position int64) { l.position = position },
		Deliver: func(ctx context.Context) error { return deadLetters.deliver(ctx, producer) },
	}
	return l, nil
}

// Position returns the offset of the last record that the database has applied, or -1.
func (l *SavedLog) Position() int64 { return l.position }

// Add applies a record, possibly only at the next Flush, unless the database already has it. It keeps r.
func (l *SavedLog) Add(ctx context.Context, r *kgo.Record) error {
	if r.Offset <= l.position {
		return nil
	}
	l.batch, l.bytes = append(l.batch, r), l.bytes+len(r.Key)+len(r.Value)
	if len(l.batch) < maxBatchSize && l.bytes < savedBatchBytes {
		return nil
	}
	return l.Flush(ctx)
}

// Flush applies the buffered records.
func (l *SavedLog) Flush(ctx context.Context) error {
	batch := l.batch
	if l.batch, l.bytes = nil, 0; len(batch) == 0 {
		return nil
	}
	if err := l.writer.Write(ctx, batch); err != nil {
		return fmt.Errorf("database sink %s, partition %d: %w", l.writer.Node.Name, batch[0].Partition, err)
	}
	return nil
}
