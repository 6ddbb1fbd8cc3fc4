package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// writeUsedSagaIDs marks the IDs that renamed sagas have used since the savepoint; event/saga/upgrade.go has the reason. It takes them from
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

// unknownSagaIDs completes the warning about a saga whose open commands are unknown, so that writeUsedSagaIDs cannot mark their IDs.
func unknownSagaIDs(n *graph.Node) string {
	if len(n.Saga.Names()) == 1 {
		return ""
	}
	return " The saga was renamed, so one that Weir c6150998 or earlier has started since then gets other command IDs, unless topic " +
		n.Saga.Replies + " has a reply to it."
}

const identifiedByOffset = "an earlier version of Weir, or repartition format 1, has identified records by their offsets in a " +
	"repartition topic"

// checkIdentifiedByOffset returns a reason if records have reached n through its repartition topics without an identity, or if the
// savepoint has such a record in flight. Versions up to 4587dafa write no identities, nor does 610407de in repartition format 1.
func (r *restore) checkIdentifiedByOffset(ctx context.Context, n *graph.Node, sinks []*graph.Node) (reason string, _ error) {
	lacksIdentities := func(release inventory.Control) bool { return release.Identities == nil }
	if len(sinks) > 0 && slices.ContainsFunc(r.releasesOf(n), lacksIdentities) {
		return identifiedByOffset, nil
	}
	for _, sink := range sinks {
		for _, f := range r.manifest.FilesOf(r.storedName(r.plan.TopicOf(sink))) {
			err := r.saved.Read(ctx, f, func(rec savepoint.Record) error {
				if !flow.IsWatermarkRecord(rec.Headers) && !flow.HasIdentity(rec.Headers) {
					reason = identifiedByOffset
				}
				return nil
			})
			if err != nil {
				return "", err
			}
		}
	}
	return reason, nil
}
