package operator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A worker aborts its transaction and reopens all of its tasks whenever one of them fails transiently. A call is made only
// for a committed record, so the abort does not concern it. The attempts of a MapDurable operator therefore live in a callSet,
// which belongs to the task's flow.CallScope, and which the reopened operator adopts. Three rules keep that exact:
//
//   - An attempt stays in the set until the change that its outcome makes to the stored record is committed. After an abort,
//     the stored record is as it was, and the outcome is handled again. After a commit whose response was lost, the record is
//     gone or has counted the attempt, and the attempt is discarded.
//   - A key's next call starts as soon as the previous result is emitted, before that is committed. Handling the previous
//     outcome again, instead of repeating its call, is what keeps the calls of a key in order and one at a time. An adopted
//     outcome waits until its record is the first of its key again.
//   - The set counts the running calls, so calls that were started before the abort keep their slots.

// An attempt is one call for a pending record. The call's goroutine owns err and result until the attempt is added to
// completions. An attempt does not refer to its task, whose caches would otherwise stay in memory after an abort.
type attempt struct {
	record  storedRecord // retries counts the attempts before this one
	value   []byte       // encoded
	context flow.Context // without Env
	call    func(context.Context) error
	result  any // a *callResult
	err     error

	claim       callClaim      // held until the outcome is committed
	pending     *pendingRecord // in the current operator; nil if the record is no longer stored
	returned    bool           // the attempt was taken from completions
	undecodable bool           // err is from a serde, and there was no call
	due         int64          // wall-clock time of the next attempt; 0 until that is scheduled
}

// A callSet holds the attempts of one MapDurable operator in one task. All fields except completed belong to the task's goroutine.
type callSet struct {
	latest    map[string]*attempt // by row key; at most one for each record that was pending at the last commit
	running   int                 // attempts that have started and not been taken from completed
	completed completions
}

var errGoexit = errors.New("the function ended its goroutine with runtime.Goexit")

// run calls the user function. It may run on another goroutine, and after the task has closed.
func (s *callSet) run(ctx context.Context, a *attempt) {
	defer func() {
		if p := recover(); p != nil {
			a.err = flow.Recovered(p)
		}
		s.completed.add(a)
	}()
	a.err = errGoexit
	a.err = a.call(ctx)
}

// release forgets an attempt whose outcome is committed.
func (s *callSet) release(a *attempt) {
	if rowKey := a.pending.rowKey; s.latest[rowKey] == a {
		delete(s.latest, rowKey)
	}
}

// adopt attaches the attempts that were started before the task was reopened to the restored records.
func (s *callSet) adopt(restored []*pendingRecord) {
	for _, a := range s.latest {
		a.pending = nil
	}
	kept := map[string]*attempt{}
	for _, p := range restored {
		if a := s.latest[p.rowKey]; a != nil && a.record.since == p.since && a.record.retries.attempts >= p.retries.attempts {
			a.pending, p.adopted, p.retries = p, a, a.record.retries
			kept[p.rowKey] = a
		}
	}
	s.latest = kept
}

// completions passes finished attempts to the task's goroutine.
type completions struct {
	mu   sync.Mutex
	list []*attempt
	any  atomic.Bool // list is not empty
}

func (q *completions) add(a *attempt) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, a)
	q.any.Store(true)
}

func (q *completions) take(limit int) []*attempt {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := slices.Clone(q.list[:min(limit, len(q.list))])
	q.list = slices.Delete(q.list, 0, len(taken))
	q.any.Store(len(q.list) > 0)
	return taken
}
