package restore

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// writeUsedSagaIDs marks the IDs that renamed sagas have used since the savepoint; event/saga/saga_id.go has the reason. It takes them from
// the reply topics. Unlike the replaced changelogs, these have the expired sagas too, and outlast an interrupted restore.
func (r *restore) writeUsedSagaIDs(ctx context.Context) error {
	for _, n := range r.plan.Sagas() {
		rewinds := r.manifest.Handover == nil && !r.isInPlace(r.plan.ChangelogTopic(n))
		if !rewinds || len(n.Saga.Names()) == 1 {
			continue
		}
		if err := r.writeUsedIDsOf(ctx, n); err != nil {
			return fmt.Errorf("cannot restore the command IDs of saga %s from topic %s: %w", n.Declared(), n.Saga.Replies, err)
		}
	}
	return nil
}

// writeUsedIDsOf writes a row for each reply, and leaves the duplicates to compaction, so its memory does not grow with the sagas.
func (r *restore) writeUsedIDsOf(ctx context.Context, n *graph.Node) error {
	encoder, err := rows.NewUsedIDEncoder(n)
	if err != nil {
		return err
	}
	unread, err := r.unreadRanges(ctx, n.Saga.Replies)
	if err != nil {
		return err
	}
	changelog, partitions, now := r.plan.ChangelogTopic(n), r.layout.Tasks[r.plan.SubOf(n).ID], time.Now().UnixMilli()
	mark := func(reply *kgo.Record) error {
		id, _, ok := sagacheck.CommandOf(reply)
		if !ok {
			return nil
		}
		key, row, err := encoder.Encode(string(reply.Key), id)
		if err != nil {
			return err
		}
		return r.producer.send(ctx, changelog, flow.Murmur2.Place(reply.Key, partitions), key, row, now, nil)
	}
	for reply, err := range topicio.Scan(ctx, r.job.Client, unread) {
		if err == nil {
			err = mark(reply)
		}
		if err != nil {
			return err
		}
	}
	for _, sent := range r.openCommands[n] { // the topic may have rejected them, or have an open transaction before them
		if err := mark(sent); err != nil {
			return err
		}
	}
	return nil
}

// unreadRanges returns the offsets of a source that the restored job will read.
func (r *restore) unreadRanges(ctx context.Context, topic string) (ranges topicio.Ranges, err error) {
	err = r.retry(ctx, func() (err error) {
		ranges, err = topicio.Bounds(ctx, r.client, topicio.LastStable, topic)
		return err
	})
	for _, o := range r.offsets() {
		p := client.Partition(o.Topic, o.Partition)
		if all, ok := ranges[p]; ok {
			ranges[p] = topicio.Range{From: max(all.From, o.Offset), To: all.To}
		}
	}
	return ranges, err
}
