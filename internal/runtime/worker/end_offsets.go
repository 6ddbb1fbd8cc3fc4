package worker

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/client"
)

const endOffsetTimeout = 10 * time.Second

// tickTasks advances the clocks of the tasks, and requests the end offsets that they need. Under OrderWait, they need those of all sources
// several times a second, so each leader gets one request.
func (w *Worker) tickTasks() {
	request, byLeader := w.requestEndOffset, map[int32][]client.TopicPartition{}
	if w.cfg.OrderWait > 0 {
		request = func(topic string, partition int32) {
			p := client.Partition(topic, partition)
			leader := w.session.client.Leader(p)
			if !slices.Contains(byLeader[leader], p) { // a broker rejects a partition that is listed twice
				byLeader[leader] = append(byLeader[leader], p)
			}
		}
	}
	now := time.Now().UnixMilli()
	for _, t := range w.tasks.running {
		t.Tick(now, false, request)
	}
	for leader, partitions := range byLeader {
		go w.listEndOffsets(w.session.ctx, leader, partitions, now)
	}
}

// endOffsetReply is the result of requestEndOffset.
type endOffsetReply struct {
	topic     string
	partition int32
	sentAt    int64
	end       int64
}

// requestEndOffset fetches a partition's high watermark in the background, to distinguish an idle partition from a slow
// fetch.
func (w *Worker) requestEndOffset(topic string, partition int32) {
	sent := time.Now().UnixMilli()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), endOffsetTimeout)
		defer cancel()
		ends, err := w.cfg.Admin.ListEndOffsets(ctx, topic)
		if o, ok := ends.Lookup(topic, partition); err == nil && ok && o.Err == nil {
			w.sendEndOffset(ctx, endOffsetReply{topic, partition, sent, o.Offset})
		}
	}()
}

// listEndOffsets is like requestEndOffset for the partitions of one leader. The last stable offset would not do: an open transaction hides
// records that have reached Kafka in time. After a failure, the tasks ask again.
func (w *Worker) listEndOffsets(ctx context.Context, leader int32, partitions []client.TopicPartition, sent int64) {
	ctx, cancel := context.WithTimeout(ctx, endOffsetTimeout)
	defer cancel()
	for p, end := range client.HighWatermarks(ctx, w.cfg.AdminClient, leader, partitions) {
		w.sendEndOffset(ctx, endOffsetReply{p.Topic, p.Partition, sent, end})
	}
}

func (w *Worker) sendEndOffset(ctx context.Context, reply endOffsetReply) {
	select {
	case w.endOffsets <- reply:
		w.waker.wake()
	case <-ctx.Done():
	}
}
