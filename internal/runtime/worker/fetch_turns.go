package worker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// fetchTurn keeps the backlog of one partition from holding back the worker's other tasks.
//
// The client hands out fetched records in the order of their arrival, one partition after the other, and sends no new fetch to a broker
// while it buffers a response from it. The worker takes only as many records as its queues may hold. So all other partitions would wait
// until it has processed the one at the head of the client's buffer, which takes minutes if a fetch has thousands of slow records.
// Taking whole responses instead would need memory for a fetch of every partition. So partitions take turns, by two rules:
//
//  1. A partition that stays at the head for maxTurn loses the rest of its fetch, and is fetched again after the others.
//  2. The partition at the head may queue its share of the capacity, even if other queues hold all of it.
//
// The shares add one capacity to the queues, within the limits of throttle, and work steps all their tasks in turn. The price is one
// repeated fetch per turn. A fast worker does not pay it, because a turn starts anew whenever it has delivered a whole capacity.
//
// Neither rule changes the order in which a task reads its inputs. A partition loses records only if its task knows that more follow, and
// so waits for them.
//
// It belongs to the worker goroutine.
type fetchTurn struct {
	head      input     // the partition in whose records the last poll stopped; zero if that poll emptied the client's buffer
	began     time.Time // when it got there
	delivered int       // its records since then
}

// maxTurn is long enough that a repeated fetch costs little beside the processing of a turn.
const maxTurn = time.Second

// observe records the result of a poll for at most limit records. capacity is the number of records that the queues hold.
func (t *fetchTurn) observe(fetches kgo.Fetches, limit, capacity int) {
	var last input
	var ofLast, total int
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			last, ofLast, total = input{p.Topic, p.Partition}, n, total+n
		}
	})
	switch t.delivered += ofLast; {
	case limit == noLimit || total < limit:
		*t = fetchTurn{}
	case last != t.head || t.delivered >= capacity:
		*t = fetchTurn{head: last, began: time.Now()}
	}
}

// pollInTurn refills the queues of a worker that still has work, without waiting. queued is the number of records of the ready tasks.
func (f *fetcher) pollInTurn(queued int) kgo.Fetches {
	capacity := f.queueCapacity()
	room := capacity - queued
	switch head := f.tasks.input(f.turn.head); {
	case head == nil || head.Paused || len(f.tasks.running) == 1:
	case time.Since(f.turn.began) >= maxTurn && head.Unfetched() > 0:
		resume := f.endTurn(head)
		defer resume()
	default:
		share := capacity / len(f.tasks.byInput)
		room = max(room, int(min(int64(share-head.Queued()), head.Unfetched()))) // any more would go to the next partition
	}
	//lint:ignore SA1012 nil means: do not wait
	return f.pollClient(nil, max(room, 1))
}

// endTurn pauses a partition, so that the next poll discards what the client has buffered for it.
func (f *fetcher) endTurn(head *task.Input) (resume func()) {
	f.turn = fetchTurn{}
	for _, t := range f.tasks.running { // otherwise each queue could keep a different response in memory
		t.CopyQueued()
	}
	partition := map[string][]int32{head.Topic: {head.Partition}}
	f.session.client.Pause(partition)
	return func() { f.unpause(partition) }
}

// input returns the input that reads a partition, or nil if no running task does.
func (m *taskManager) input(p input) *task.Input {
	if t := m.byInput[p]; t != nil {
		for _, in := range t.InputList() {
			if in.Topic == p.topic {
				return in
			}
		}
	}
	return nil
}
