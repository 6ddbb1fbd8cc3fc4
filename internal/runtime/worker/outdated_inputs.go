package worker

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// outdatedInputs keeps fetch batching, early commits and restores from changing the order in which a task reads its inputs.
//
// A task with several inputs orders their records by event time. It waits for an input whose end offset shows unfetched records, and
// otherwise continues without it. So it depends on recent end offsets, which normally come with each fetch response. But the client sends
// no fetch to a broker while it buffers a response, and batching makes the worker stop polling: to sleep, to process a burst, and to
// commit a whole interval's output. After such a pause, a near broker delivers the records of the pause while the end offsets from a
// distant one are still those from before it. A record would be joined with a table that lacks the rows written meanwhile.
//
// An early commit is such a pause too. It follows the first record of a burst, so the rest of the burst arrives during it. So is
// opening a task: its end offsets are listed before its stores are restored, which can take minutes.
//
// Waiting for a new fetch response does not help. A broker without new records sends none, and franz-go omits partitions that are empty or
// whose leader has moved. So the rule rests on no response and no deadline:
//
//	After a pause, a task with several inputs does not run until each input's last stable offset has been listed anew.
//
// The task then waits for every record that was committed before the pause ended, and polling has been continuous since, as it is without
// batching. While an input has no leader, its task waits; other tasks continue.
//
// A cluster of one broker needs no such request: each response describes all inputs at the same moment, however old it is.
//
// It belongs to the worker goroutine. An abort discards it together with the tasks.
type outdatedInputs struct {
	polled  time.Time           // when a pause began, if one follows: the last poll while batching, or an early commit
	pending map[input]time.Time // when the offset that an input waits for was requested
}

// stableOffsets is a response to the requests that were started at one time.
type stableOffsets struct {
	requested time.Time
	offsets   map[client.TopicPartition]int64
}

const (
	// maxPollGap is the longest time between two polls that is not a pause. Processing one small fetch can take as long.
	maxPollGap = time.Millisecond
	// listOffsetsBackoff is the time between attempts to list an offset, after the second.
	listOffsetsBackoff = 100 * time.Millisecond
)

// blocks reports whether a task must wait for an offset.
func (o *outdatedInputs) blocks(t *task.Task) bool {
	return len(o.pending) > 0 && slices.ContainsFunc(t.InputList(), func(in *task.Input) bool {
		_, waits := o.pending[input{in.Topic, in.Partition}]
		return waits
	})
}

// refreshAfterPause must be called before each poll. If a pause has just ended, it requests the offsets of all tasks.
func (w *Worker) refreshAfterPause() {
	if polled := w.txn.outdated.polled; !polled.IsZero() && time.Since(polled) > maxPollGap && w.refreshInputs(w.tasks.running) {
		w.txn.batcher.paused()
	}
}

// refreshInputs requests the offsets that tasks must wait for, and reports whether there are any. It asks each leader separately, so that
// an unavailable broker blocks only its own tasks.
func (w *Worker) refreshInputs(tasks []*task.Task) bool {
	if w.session.client.HasOneBroker() {
		return false
	}
	o, now := &w.txn.outdated, time.Now()
	byLeader := map[int32][]client.TopicPartition{}
	for _, t := range tasks {
		if len(t.InputList()) == 1 {
			continue
		}
		for _, in := range t.InputList() {
			p := client.TopicPartition{Topic: in.Topic, Partition: in.Partition}
			leader := w.session.client.Leader(p)
			byLeader[leader] = append(byLeader[leader], p)
			o.pending[input{in.Topic, in.Partition}] = now
		}
	}
	for leader, partitions := range byLeader {
		go w.listStableOffsets(w.session.ctx, now, leader, partitions)
	}
	return len(byLeader) > 0
}

// listStableOffsets sends the partitions' offsets to the worker goroutine. It retries until it has all of them or the session ends.
func (w *Worker) listStableOffsets(ctx context.Context, requested time.Time, leader int32, partitions []client.TopicPartition) {
	for backoff := time.Duration(0); ; leader, backoff = -1, listOffsetsBackoff { // the leader may have moved
		offsets := client.LastStableOffsets(ctx, w.cfg.AdminClient, leader, partitions)
		partitions = slices.DeleteFunc(partitions, func(p client.TopicPartition) bool {
			_, listed := offsets[p]
			return listed
		})
		select {
		case w.stableOffsets <- stableOffsets{requested, offsets}:
			w.waker.wake()
		case <-ctx.Done():
		}
		if len(partitions) == 0 || sleep.For(ctx, backoff) != nil {
			return
		}
	}
}

// applyStableOffsets passes offsets to the inputs that wait for them. Those that were requested before a later pause are ignored.
func (w *Worker) applyStableOffsets(r stableOffsets) {
	for p, offset := range r.offsets {
		if in := (input{p.Topic, p.Partition}); w.txn.outdated.pending[in].Equal(r.requested) {
			delete(w.txn.outdated.pending, in)
			if t := w.tasks.byInput[in]; t != nil {
				t.Add(p.Topic, nil, offset)
			}
		}
	}
}
