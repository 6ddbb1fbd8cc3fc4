package worker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/client"
)

// parted asks which inputs have lost records that were processed: see client.Parted.
func (w *Worker) parted(ctx context.Context, committed map[string]map[int32]checkpoint.Offset) (kadm.Offsets, error) {
	read := kadm.Offsets{}
	for topic, ps := range committed {
		for p, o := range ps {
			read.AddOffset(topic, p, o.Offset, o.Epoch)
		}
	}
	return client.Parted(ctx, w.cfg.Admin, read)
}

// lostTail makes an input go on where its log parts from the one that was processed, and reports whether it does. What
// is there now has not been processed, though its offsets have; what was made of the lost records stays.
func (w *Worker) lostTail(at *checkpoint.Offset, from kadm.Offset, end int64) bool {
	w.cfg.Metrics.LostTails.WithLabelValues(at.Topic).Inc()
	if from.At < 0 {
		w.cfg.Log.Error("a topic has lost records that were processed, and the brokers cannot say from where on: "+
			"going on at the committed offset",
			"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "leader_epoch", at.Epoch, "log_end", end)
		return false
	}
	w.cfg.Log.Error("a topic has lost records that were processed: going on where they began, with what has taken their place; "+
		"results that were made of them stay",
		"topic", at.Topic, "partition", at.Partition, "committed", at.Offset, "going_on_at", from.At, "log_end", end)
	at.Offset, at.Epoch = from.At, from.LeaderEpoch
	return true
}

// lostWhileRead says what to do when a log loses records that were fetched: the tasks are opened anew from their last
// commit, or from where the log parts from what that stands for.
func (w *Worker) lostWhileRead(lost *kgo.ErrDataLoss) error {
	if w.readers[input{lost.Topic, lost.Partition}] == nil {
		return nil // of a task that was given up
	}
	return &errRebuild{lost}
}
