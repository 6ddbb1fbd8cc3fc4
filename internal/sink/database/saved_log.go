package database

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/savepoint"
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

// SavedLogs claims the partitions of one sink's saved log, one at a time.
type SavedLogs struct {
	Plan     *graph.Plan
	Node     *graph.Node
	ID       string // the saved topic ID
	Catalog  *client.Catalog
	Producer *kgo.Client // writes dead letters; it must partition manually
	History  flow.History

	// The outcome of one request for the positions of all partitions. A request for one partition needs the topic, which may be gone.
	positions  kadm.OffsetResponses
	fetchErr   error
	hasFetched bool
}

// Claim claims a log partition, which fences its current writer. Records that the database rejects follow the sink's error policy.
//
// An at-least-once target resumes at its position in Kafka, or at the first saved record if that position is gone. Its progress is not
// committed, because the saved topic may no longer exist: a repeated restore sends the same records again, with the same IDs.
func (s *SavedLogs) Claim(ctx context.Context, saved savepoint.File) (*SavedLog, error) {
	plan, n := s.Plan, s.Node
	topic, partition := plan.ChangelogTopic(n), saved.Partition
	var claim *flow.Claim
	err := guarded(ctx, func(ctx context.Context) (err error) {
		if claim, err = n.Database.Claim(ctx, topic, s.ID, partition); err != nil || claim.Position != PositionInKafka {
			return err
		}
		if !s.hasFetched {
			s.positions, s.fetchErr = kadm.NewClient(s.Producer).FetchOffsets(ctx, topic)
			s.hasFetched = true
		}
		stored := kafkaPosition{topic: topic, id: s.ID, partition: partition}
		next, err := stored.nextIn(s.positions, s.fetchErr)
		claim.Position = max(next, saved.From) - 1
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("database sink %s: cannot claim partition %d of the saved log (the sink's records in the savepoint) to "+
			"write it to the database: %w", n.Name, partition, classify(err))
	}
	deadLetters := &deadLetterBuffer{catalog: s.Catalog}
	task := flow.NewEnv(plan.SubOf(n).ID, partition, deadLetters, plan.Names, nil)
	task.App, task.Now = plan.App, func() int64 { return time.Now().UnixMilli() }
	task.History = s.History
	l := &SavedLog{position: claim.Position}
	l.writer = &Writer{
		Node: n, Claim: claim, Task: task, Sleep: sleep.For, Held: func(position int64) { l.position = position },
		Deliver: func(ctx context.Context) error { return deadLetters.deliver(ctx, s.Producer) },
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
	if len(l.batch) < maxBatchSize(l.writer.Node) && l.bytes < savedBatchBytes {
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
		return fmt.Errorf("database sink %s, partition %d: %w", l.writer.Node.Name, batch[0].Partition, classify(err))
	}
	return nil
}
