package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// epochHistory records the first offset of each leader epoch read from a partition.
type epochHistory struct {
	first []kadm.Offset
	next  int64 // offset after the last record read
}

// maxEpochs bounds the length of an epochHistory.
const maxEpochs = 100

func (l *epochHistory) read(records []*kgo.Record) {
	for _, r := range records {
		if n := len(l.first); n == 0 || l.first[n-1].LeaderEpoch != r.LeaderEpoch {
			l.first = append(l.first[max(0, n-maxEpochs+1):], kadm.Offset{At: r.Offset, LeaderEpoch: r.LeaderEpoch})
		}
		l.next = r.Offset + 1
	}
}

// of returns the leader epoch of the record at offset, or -1 if it was not read.
func (l *epochHistory) of(offset int64) int32 {
	for _, first := range slices.Backward(l.first) {
		if first.At <= offset && offset < l.next {
			return first.LeaderEpoch
		}
	}
	return -1
}

// rewindIfTruncated moves the database's position back to the divergence offset after log truncation, so that the
// replacement records are applied. Rows from the lost records remain in the database.
func (f *follower) rewindIfTruncated(ctx context.Context, claim *flow.Claim) error {
	next := claim.Position + 1
	read := kadm.Offsets{}
	read.AddOffset(f.topic, f.partition, next, f.epochs.of(claim.Position))
	truncated, err := f.manager.epochs.FindTruncated(ctx, read)
	if err != nil {
		return &brokersError{err}
	}
	from, ok := truncated.Lookup(f.topic, f.partition)
	if !ok {
		return nil
	}
	if err := f.checkTopicID(ctx); err != nil {
		return err
	}
	if from.At < 0 {
		f.manager.cfg.Log.Error("the Kafka changelog of a database sink was truncated at an unknown offset and lost records that were "+
			"already written to the database; resuming at the offset stored in the database, which keeps the rows from "+
			"the lost records and can miss those that replaced them; check the rows written around this time, and correct any wrong ones",
			"into", f.node.Name, "topic", f.topic, "partition", f.partition, "held", next)
		return nil
	}
	err = guarded(ctx, func(ctx context.Context) error { return claim.Apply(ctx, nil, from.At-1) })
	if err != nil {
		return f.wrapError("cannot rewind after log truncation", err)
	}
	f.manager.cfg.Metrics.Truncations.WithLabelValues(f.topic).Inc()
	f.manager.cfg.Log.Error("the Kafka changelog of a database sink was truncated; resuming at the divergence offset (the first offset "+
		"whose record Kafka has lost), and rows from the lost records remain in the database; Weir does not undo them, so "+
		"check the rows written around this time, and correct any wrong ones",
		"into", f.node.Name, "topic", f.topic, "partition", f.partition, "held", next, "going_on_at", from.At)
	claim.Position, f.epochs = from.At-1, epochHistory{}
	return nil
}

// checkTopicID returns an error if the topic was recreated, which invalidates its offsets. The topic watcher then stops
// the application.
func (f *follower) checkTopicID(ctx context.Context) error {
	topics, err := f.manager.cfg.Admin.ListTopics(ctx, f.topic)
	if err == nil {
		err = topics.Error()
	}
	if err == nil && topics[f.topic].ID != f.manager.cfg.Catalog.ID(f.topic) {
		err = fmt.Errorf("topic %s was deleted and recreated", f.topic)
	}
	if err != nil {
		return &brokersError{err}
	}
	return nil
}
