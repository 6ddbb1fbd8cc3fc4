package worker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
)

// findTruncated returns the divergence offsets of inputs whose logs were truncated below the committed offset.
func (s *startOffsets) findTruncated(ctx context.Context, committed map[string]map[int32]checkpoint.Offset) (kadm.Offsets, error) {
	read := kadm.Offsets{}
	for topic, ps := range committed {
		for p, o := range ps {
			read.AddOffset(topic, p, o.Offset, o.Epoch)
		}
	}
	return s.cfg.Catalog.FindTruncated(ctx, s.cfg.Log, read)
}

// rewindToDivergence moves at back to the divergence offset, so that the replacement records are processed. It returns
// false if that offset is unknown. Results derived from the lost records are not retracted.
func (s *startOffsets) rewindToDivergence(at *checkpoint.Offset, from kadm.Offset, end int64) bool {
	s.cfg.Metrics.Truncations.WithLabelValues(at.Topic).Inc()
	if from.At < 0 {
		s.cfg.Log.Error("log truncation removed processed records and the divergence offset is unknown; resuming at the committed offset",
			"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "leader_epoch", at.Epoch, "log_end", end)
		return false
	}
	s.cfg.Log.Error("log truncation removed processed records; resuming at the divergence offset; results of the lost records "+
		"are not retracted",
		"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "going_on_at", from.At, "log_end", end)
	at.Offset, at.Epoch = from.At, from.LeaderEpoch
	return true
}

// handleDataLoss handles log truncation detected by a fetch. It requests a new session, which reopens the tasks at
// their committed offsets or at the divergence offset.
func (w *Worker) handleDataLoss(lost *kgo.ErrDataLoss) error {
	if w.tasks.byInput[input{lost.Topic, lost.Partition}] == nil {
		return nil // the task has been closed
	}
	return &rebuildError{lost}
}
