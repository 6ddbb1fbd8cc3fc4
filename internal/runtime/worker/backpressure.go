package worker

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// throttle applies backpressure by pausing and resuming partitions. Without it, a task that waits for one input would
// buffer the others without limit, and a task whose sink database is down would keep growing the sink's changelog.
func (w *Worker) throttle() {
	var stop, resume map[string][]int32
	ofReady, ofWaiting := w.rationQueues()
	for _, t := range w.tasks.running {
		t.LimitLookahead(ofReady)
		maxQueued := ofReady
		if ofWaiting < ofReady && isWaiting(t) {
			maxQueued = ofWaiting
		}
		if w.cfg.Databases != nil && w.cfg.Databases.Backlogged(t.ID) {
			maxQueued = -1
		}
		for _, in := range t.InputList() {
			if !in.UpdateBackpressure(maxQueued) {
				continue
			}
			list := &resume
			if in.Paused {
				list = &stop
				w.txn.outdated.gap(t)
			}
			if *list == nil {
				*list = map[string][]int32{}
			}
			(*list)[in.Topic] = append((*list)[in.Topic], in.Partition)
		}
	}
	if stop != nil {
		w.session.client.Pause(stop)
	}
	if resume != nil {
		w.unpause(resume)
	}
}

// unpausedInputs holds the inputs that have been in no response since they were unpaused, and the time of that. A fetch request that was
// in flight then lacks them, and if its other partitions are idle, the broker holds it for FetchMaxWait.
//
// It belongs to the worker goroutine.
type unpausedInputs map[input]time.Time

// isLeftOut reports whether an input may be missing from the current fetch requests.
func (u unpausedInputs) isLeftOut(in *task.Input) bool {
	_, unpaused := u[input{in.Topic, in.Partition}]
	return unpaused || in.Paused
}

func (w *Worker) unpause(partitions map[string][]int32) {
	w.session.client.Unpause(partitions)
	for topic, numbers := range partitions {
		for _, number := range numbers {
			w.txn.unpaused[input{topic, number}] = time.Now()
		}
	}
}

// restartFetches replaces all fetch requests if an unpaused input has run empty. That discards buffered responses and closes connections,
// so it waits until the worker has nothing else to do, and a response is overdue: a commit takes several round trips.
func (w *Worker) restartFetches() error {
	if len(w.txn.unpaused) == 0 {
		return nil
	}
	if ready, _ := w.pendingWork(); ready || w.txn.turn.head != (input{}) {
		return nil
	}
	cl := w.session.client
	for p, since := range w.txn.unpaused {
		switch in := w.tasks.input(p); {
		case in == nil || in.Paused:
			delete(w.txn.unpaused, p)
		case in.NeedsRecords() && time.Since(since) >= max(tick, w.txn.lastCommitTook) && w.txn.leaders.isValidated(cl, p):
			return w.seekInPlace(in)
		}
	}
	return nil
}

// minSessionAge keeps bursts of input from replacing the fetch sessions, and so their connections, again and again.
const minSessionAge = 30 * time.Second

// renewFetchSessions replaces the fetch sessions once a backlog with rationed queues has ended. They may still have its small limits, and
// so cost a listing of end offsets for each response.
func (w *Worker) renewFetchSessions() error {
	if !w.session.client.HasOutdatedFetchLimits() || time.Since(w.txn.renewed) < minSessionAge {
		return nil
	}
	var validated *task.Input
	for p := range w.tasks.byInput {
		switch in := w.tasks.input(p); {
		case in.Paused:
		case in.Unfetched() > 0:
			return nil
		case w.txn.leaders.isValidated(w.session.client, p):
			validated = in
		}
	}
	if validated == nil {
		return nil
	}
	w.txn.renewed = time.Now()
	return w.seekInPlace(validated)
}

// seekInPlace replaces all fetch requests and sessions. The leader of the input must be validated, and a poll must have blocked
// rebalances.
func (w *Worker) seekInPlace(in *task.Input) error {
	cl := w.session.client
	cl.Resume(map[string]map[int32]kgo.EpochOffset{in.Topic: {in.Partition: in.FetchPosition()}})
	if !w.txn.leaders.isValidated(cl, input{in.Topic, in.Partition}) {
		return &rebuildError{fmt.Errorf("topic %s, partition %d: the leader changed during a seek", in.Topic, in.Partition)}
	}
	clear(w.txn.unpaused)
	w.txn.outdated.gap(w.tasks.running...)
	return nil
}
