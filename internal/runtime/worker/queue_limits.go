package worker

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
)

// queueLimits bounds the memory of the records that tasks have queued. Their budget is what the lanes leave of Config.QueueBytes.
//
// Ready tasks need only a limit on each poll, queueCapacity, because the worker empties their queues. A task that waits, as a join does for
// its other input, keeps its records, and the worker must go on polling to end that wait. On a backlog, nearly every task of a join waits.
// So once waiting tasks hold half of the budget, the queues are rationed. A share is the budget divided by the number of inputs that
// have records to process, so that one stalled task does not slow a busy partition among idle ones.
//
//  1. A poll takes at most one share. A worker with many tasks polls several times per round; see workOnShares.
//  2. An input of a waiting task pauses above one share, and so stops below two. An empty input never pauses, so every wait ends.
//  3. The client fetches two shares per partition, because a pause discards what it has buffered.
//
// A ready task can fill one queue while it reads another, and shares shrink when more inputs get records. So above twice the budget, rule 2
// applies to all tasks, and all inputs count.
//
// It belongs to the worker goroutine.
type queueLimits struct {
	recordBytes int64 // the largest mean size of key, value and headers in recent fetches
	waiting     int   // records of the tasks that are not ready, as of the last poll
	sharing     int   // the number of shares
	isRationed  bool
	hasObserved bool  // recordBytes is known
	round       int64 // the client's DecodedBytes divided by the budget, as of the last poll

	ofReady, ofWaiting int // the last results of rationQueues
}

// minQueued lets an input be resumed when its queue is empty, however large its records are.
const minQueued = 2

// observe accounts for the fetched records of one partition.
func (q *queueLimits) observe(records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	var bytes int
	for _, r := range records {
		bytes += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += int(unsafe.Sizeof(h)) + len(h.Key) + len(h.Value)
		}
	}
	q.recordBytes, q.hasObserved = max(int64(bytes/len(records)), q.recordBytes-q.recordBytes/64), true
}

// records returns how many records fit in the given number of bytes.
func (q *queueLimits) records(bytes int64) int {
	return int(max(bytes/(q.recordBytes+client.RecordOverhead), minQueued))
}

// minShareBytes keeps a worker with very many inputs from fetching a whole batch for every few records.
const minShareBytes = 64 << 10

// queueBytes returns the budget.
func (f *fetcher) queueBytes() int64 {
	return f.cfg.QueueBytes - min(f.tasks.lanes.Bytes(), f.cfg.laneBytes())
}

// shareBytes returns one input's share of the budget.
func (f *fetcher) shareBytes() int64 {
	return max(f.queueBytes()/int64(max(f.queues.sharing, 1)), min(minShareBytes, f.queueBytes()/2))
}

// queueCapacity returns up to how many records a poll fills the queues of the ready tasks.
//
// The client sends the next fetch to a broker only when the last response has been polled completely, so the queues are all that the
// worker can process meanwhile. With distant brokers, pollRecords would run out before the response arrives.
func (f *fetcher) queueCapacity() int {
	capacity := min(f.queues.records(f.queueBytes()), pollRecords)
	if f.txn.backlog.isDistant() {
		return max(capacity, f.queues.records(f.queueBytes()/2))
	}
	return capacity
}

// pollLimit lowers the limit of a poll, whose records may all be for waiting tasks, to what those may still queue.
func (f *fetcher) pollLimit(limit int) int {
	q := &f.queues
	switch {
	case !q.hasObserved: // a batch of large records could otherwise be queued whole
		return min(limit, minQueued)
	case q.isRationed:
		return min(limit, q.records(f.shareBytes()))
	}
	return min(limit, max(q.records(f.queueBytes())-q.waiting, minQueued))
}

// rationQueues starts or ends rationing, and returns the queue lengths above which the inputs of ready and of waiting tasks pause.
func (f *fetcher) rationQueues() (ready, waiting int) {
	q, queued := &f.queues, 0
	q.waiting, q.sharing = 0, 0
	for _, t := range f.tasks.running {
		if queued += t.Queued(); f.isWaiting(t) {
			q.waiting += t.Queued()
		}
		for _, in := range t.InputList() {
			if in.Queued() > 0 || in.Unfetched() > 0 {
				q.sharing++
			}
		}
	}
	budget := q.records(f.queueBytes())
	isOverfull := queued > 2*budget
	if isOverfull {
		q.sharing = len(f.tasks.byInput)
	}
	// Rationing keeps the queues short, so it must end at a much lower level than it starts.
	q.isRationed = isOverfull || q.waiting > budget/2 || q.isRationed && q.waiting > budget/8
	if ready = f.queueCapacity(); !q.isRationed {
		f.session.client.LimitPartitionFetches(0)
		return ready, ready
	}
	f.session.client.LimitPartitionFetches(2 * f.shareBytes())
	if waiting = min(ready, q.records(f.shareBytes())); isOverfull {
		return waiting, waiting
	}
	return ready, waiting
}

// isWaiting reports whether a task has records that it cannot process now.
func (f *fetcher) isWaiting(t *task.Task) bool { return t.Queued() > 0 && !f.tasks.mayStep(t) }

// boundResponses limits the memory of past and future responses, whenever the client has fetched as much as the budget.
func (f *fetcher) boundResponses() {
	if round := f.session.client.DecodedBytes() / f.cfg.QueueBytes; round != f.queues.round {
		f.queues.round = round
		f.releaseResponses()
		f.reportBacklogs()
	}
}

// reportBacklogs tells the client which topics the next responses can contain.
func (f *fetcher) reportBacklogs() {
	for _, t := range f.tasks.running {
		for _, in := range t.InputList() {
			if in.Unfetched() > 0 {
				f.session.client.ExpectRecords(in.Topic)
			}
		}
	}
}

// releaseResponses copies queued records. A single fetched record keeps its whole response in memory, so even short queues could keep one
// response each. A ready task with one input is usually about to empty its queue, so its records are copied only if they are still there
// the next time, as they are while it fires many timers.
func (f *fetcher) releaseResponses() {
	for _, t := range f.tasks.running {
		if t.HasStaleRecords() || len(t.InputList()) > 1 || !t.Ready() || f.tasks.alignment.isDeferred(t.ID) {
			t.CopyQueued()
		}
	}
}

// dropFetched replaces all queued records by copies, so that a large batch becomes garbage. It returns false instead while the ready tasks
// have more than the queues should hold, because those copies would take as much memory as the batch.
func (f *fetcher) dropFetched() bool {
	if _, queued := f.tasks.pendingWork(); queued > 2*f.queues.records(f.queueBytes()) {
		return false
	}
	for _, t := range f.tasks.running {
		t.CopyQueued()
	}
	return true
}
