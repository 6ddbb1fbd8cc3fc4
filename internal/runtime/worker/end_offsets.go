package worker

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/kafka/client"
)

const endOffsetTimeout = 10 * time.Second

// tickTasks advances the clocks of the tasks, and requests the end offsets that they need. Each leader gets one request.
func (w *Worker) tickTasks() {
	byLeader := map[int32][]client.TopicPartition{}
	request := func(topic string, partition int32) {
		p := client.Partition(topic, partition)
		leader := w.session.client.Leader(p)
		byLeader[leader] = append(byLeader[leader], p)
	}
	interrupted := max(w.session.client.LastOutage().UnixMilli(), w.resumedAt.UnixMilli())
	now := time.Now().UnixMilli()
	for _, t := range w.tasks.running {
		if w.cfg.Bounded == nil && w.cfg.Pacer == nil { // those runs know their whole input
			t.NoteInterruption(interrupted)
		}
		t.Tick(now, false, request)
	}
	for leader, partitions := range byLeader {
		slices.SortFunc(partitions, client.TopicPartition.Compare)
		go w.listEndOffsets(w.session.ctx, leader, slices.Compact(partitions), now) // a broker rejects a partition that is listed twice
	}
}

// endOffsetReply is a result of listEndOffsets.
type endOffsetReply struct {
	topic     string
	partition int32
	sentAt    int64
	end       int64
}

// listEndOffsets lists the high watermarks of one leader's partitions, to distinguish an idle partition from a slow fetch. The last stable
// offset would not do: an open transaction hides records that have reached Kafka in time. After a failure, the tasks ask again.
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
