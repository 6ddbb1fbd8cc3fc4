package worker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/client"
)

const preventTruncation = "to prevent such losses, use three replicas, min.insync.replicas=2 and unclean.leader.election.enable=false"

// findTruncated returns the divergence offsets of inputs whose logs were truncated below what had been read.
func (s *startOffsets) findTruncated(ctx context.Context, committed []checkpoint.Offset) (kadm.Offsets, error) {
	read := kadm.Offsets{}
	for _, o := range committed {
		end := readEnd(o)
		read.AddOffset(o.Topic, o.Partition, end.Offset, end.Epoch)
	}
	return s.commits.FindTruncated(ctx, read)
}

// rewindToDivergence moves at back to the divergence offset, so that the replacement records are processed. It returns
// false if that offset is unknown. Results derived from the lost records are not retracted.
func (s *startOffsets) rewindToDivergence(at *checkpoint.Offset, from kadm.Offset, end int64) bool {
	s.cfg.Metrics.Truncations.WithLabelValues(at.Topic).Inc()
	keepsOffset := from.At < 0 || from.At > at.Offset
	if keepsOffset && readEnd(*at).Offset > at.Offset {
		s.shortenReread(at, from, end)
		return true
	}
	if from.At < 0 {
		s.cfg.Log.Error("log truncation removed processed records and the divergence offset is unknown (the broker lost records, "+
			"and cannot tell from which offset on); resuming at the committed offset, so new records below it are skipped; "+
			preventTruncation,
			"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "leader_epoch", at.Epoch, "log_end", end)
		return false
	}
	s.cfg.Log.Error("log truncation removed processed records; resuming at the divergence offset, the first offset that the broker lost; "+
		"results of the lost records are not retracted; "+preventTruncation,
		"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "going_on_at", from.At, "log_end", end)
	at.Offset, at.Epoch = from.At, from.LeaderEpoch
	at.Meta.Order = "" // it could mark replacement records as processed
	return true
}

// checkLeaders returns a retryable error if an input has got a new leader while its task was opened. findTruncated may have asked the
// previous one, and the client checks for truncation only at leader changes after it has been given the position.
func (m *taskManager) checkLeaders(o openResult) error {
	for _, at := range o.offsets {
		before := o.leaders[input{at.Topic, at.Partition}]
		if at.Epoch >= 0 && m.session.client.LeaderEpoch(at.Topic, at.Partition) > max(before, at.Epoch) {
			return fmt.Errorf("topic %s, partition %d: the leader changed during the restore: %w", at.Topic, at.Partition, kerr.FencedLeaderEpoch)
		}
	}
	return nil
}

func leaderEpochs(cl *client.Client, partitions map[string][]int32) map[input]int32 {
	epochs := map[input]int32{}
	for topic, numbers := range partitions {
		for _, number := range numbers {
			epochs[input{topic, number}] = cl.LeaderEpoch(topic, number)
		}
	}
	return epochs
}

// validatedLeaders tells when a running input may seek. After a leader change, the client delivers nothing until it has checked the new
// log for truncation, and a seek cancels that check. So an epoch is validated if it was known before a poll that delivered records.
//
// It belongs to the worker goroutine.
type validatedLeaders map[input]struct{ known, validated int32 }

// delivered records that a poll has returned records of an input.
func (v validatedLeaders) delivered(cl *client.Client, p input) {
	epochs := v[p]
	epochs.validated, epochs.known = epochs.known, cl.LeaderEpoch(p.topic, p.partition)
	v[p] = epochs
}

func (v validatedLeaders) isValidated(cl *client.Client, p input) bool {
	return v[p].validated == cl.LeaderEpoch(p.topic, p.partition)
}

// handleDataLoss handles log truncation detected by a fetch. It requests a new session, which reopens the tasks at
// their committed offsets or at the divergence offset.
func (w *Worker) handleDataLoss(lost *kgo.ErrDataLoss) error {
	if w.tasks.byInput[input{lost.Topic, lost.Partition}] == nil {
		return nil // the task has been closed
	}
	return &rebuildError{lost}
}
