package operator

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// MapAsync is TryMap for a function that waits. Up to Calls calls run at once,
// those of one key one after the other; results go on in the order of the records,
// whatever the calls take, and time passes between them as it did, so that what
// follows is the same as behind TryMap.
type MapAsync[K, V, U any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Calls  int
	Call   func(*flow.Context, K, V) (U, error) // the context is the record's own, and not to be changed
	Next   flow.Push[K, U]
}

// windowPerCall is how many records wait for their turn, for each call that may
// run: while a slow one holds those behind it back, others can be called for.
const windowPerCall = 4

// async is the operator for one task. Only its task's goroutine touches it; a
// call owns what it is given until it is done.
type async[K, V, U any] struct {
	noStore
	user    MapAsync[K, V, U]
	exec    flow.Executor
	task    *flow.Task
	retry   deepcopy.Func[V]
	inTurn  bool                         // a record must have its result before the next
	queue   []*pending[K, V, U]          // in the order of the records
	records int                          // in the queue; the others are watermarks
	idle    []*pending[K, V, U]          // of those, the ones whose calls have not begun
	last    map[string]*pending[K, V, U] // of each key
	running atomic.Int64                 // calls
	key     []byte                       // scratch
}

// A pending is a record that waits for its result, or a watermark that waits for
// the records before it.
type pending[K, V, U any] struct {
	context flow.Context // as it came with the record
	time    bool         // it is a watermark
	until   int64        // that watermark
	source  kgo.Record   // a copy: the original is used again
	key     K
	id      string // the encoded key; empty if it has none
	value   V
	before  *pending[K, V, U] // of the same key; nil once it is done

	done     atomic.Bool // then, the rest may be read
	result   U
	err      error
	attempts int
	ended    bool // the task must end, because of err
}

// Open makes the operator for a task.
func (m MapAsync[K, V, U]) Open(t *flow.Task) flow.Push[K, V] {
	op := &async[K, V, U]{
		noStore: noStore{node: int(m.Node)}, user: m, exec: t.Async(), task: t, inTurn: t.InTurn[int(m.Node)],
		last: map[string]*pending[K, V, U]{}, retry: retryCopier[V](m.Policy),
	}
	t.Register(op)
	return op.push
}

func (op *async[K, V, U]) push(c *flow.Context, k K, v V) {
	if op.settle(c, windowPerCall*op.user.Calls-1); c.Err != nil {
		return
	}
	w := &pending[K, V, U]{context: *c, key: k, value: v}
	if c.Source != nil {
		w.source = *c.Source
		w.context.Source = &w.source
	}
	if !c.Deleted && !op.identify(c, w) {
		return
	}
	op.queue = append(op.queue, w)
	op.records++
	if c.Deleted {
		w.done.Store(true)
	} else {
		op.idle = append(op.idle, w)
	}
	if op.start(); op.inTurn {
		op.settle(c, 0)
	}
	for w.line() >= windowPerCall && c.Err == nil {
		op.settle(c, op.records-1)
	}
}

// line is how many records of the same key a record waits for. Their calls run
// one after the other, and a commit waits for them all: so there are few.
func (w *pending[K, V, U]) line() (n int) {
	for b := w.before; b != nil && !b.done.Load(); b = b.before {
		n++
	}
	return n
}

// identify finds the record of the same key that a record has to wait for.
func (op *async[K, V, U]) identify(c *flow.Context, w *pending[K, V, U]) bool {
	if c.NullKey {
		return true
	}
	if w.id = string(c.RawKey); c.RawKey == nil {
		var err error
		if op.key, err = op.user.Key.Append(op.key[:0], w.key); err != nil {
			c.Reject(op.user.Policy, op.user.Node, flow.Failed, fmt.Errorf("cannot encode the key: %w", err), 1)
			return false
		}
		w.id = string(op.key)
	}
	w.before = op.last[w.id]
	op.last[w.id] = w
	return true
}

// start starts calls, as many as may run, of the records whose turn it is.
func (op *async[K, V, U]) start() {
	kept := op.idle[:0]
	for i, w := range op.idle {
		if op.running.Load() >= int64(op.user.Calls) {
			kept = append(kept, op.idle[i:]...)
			break
		}
		if w.before != nil && !w.before.done.Load() {
			kept = append(kept, w)
			continue
		}
		w.before = nil
		op.running.Add(1)
		op.exec.Go(func() { op.call(w) })
	}
	clear(op.idle[len(kept):])
	op.idle = kept
}

// call runs the user's function, again as the policy says. It runs beside the
// task's goroutine.
func (op *async[K, V, U]) call(w *pending[K, V, U]) {
	defer func() {
		op.running.Add(-1)
		w.done.Store(true)
	}()
	wait := op.user.Policy.Wait
	for w.attempts = 1; ; w.attempts++ {
		w.result, w.err = op.attempt(w)
		if w.err == nil || w.attempts > op.user.Policy.Retry || flow.Stays(w.err) {
			return
		}
		if err := op.task.Sleep(wait.Milliseconds()); err != nil {
			w.err, w.ended = err, true
			return
		}
		wait *= 2
	}
}

func (op *async[K, V, U]) attempt(w *pending[K, V, U]) (u U, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = flow.Recovered(p)
		}
	}()
	return op.user.Call(&w.context, w.key, op.retry.Of(w.value))
}

// settleDone hands on the results that are there, up to the first that is not.
func (op *async[K, V, U]) settleDone(c *flow.Context) {
	for len(op.queue) > 0 && op.queue[0].done.Load() && c.Err == nil {
		op.first(c)
	}
}

// settle waits until no more than so many records wait, and hands on the results
// that are there.
func (op *async[K, V, U]) settle(c *flow.Context, most int) {
	for op.settleDone(c); op.records > most && c.Err == nil; op.settleDone(c) {
		if op.start(); !op.queue[0].done.Load() {
			if err := op.wait(); err != nil {
				c.Fail(err)
				return
			}
		}
	}
}

// wait waits for a call to end.
func (op *async[K, V, U]) wait() error {
	began := time.Now()
	defer func() { op.task.Waited += time.Since(began) }()
	if op.task.Watch != nil {
		defer op.task.Watch.Time(op.user.Node)()
	}
	return op.exec.Wait()
}

// first hands on the result of the record that has waited longest, as if it had
// just been read.
func (op *async[K, V, U]) first(c *flow.Context) {
	w := op.queue[0]
	op.queue[0] = nil
	if op.queue = op.queue[1:]; op.last[w.id] == w {
		delete(op.last, w.id)
	}
	now := *c
	*c = w.context
	if w.time {
		op.task.Pass(op.node, w.until)
	} else {
		op.records--
		op.hand(c, w)
	}
	now.Err = c.Err
	*c = now
}

func (op *async[K, V, U]) hand(c *flow.Context, w *pending[K, V, U]) {
	c.Operator = op.user.Node
	life := op.task.Life.Err()
	switch {
	case w.err == nil:
		op.user.Next(c, w.key, w.result)
	case w.ended:
		c.Fail(w.err)
	case life != nil: // what failed because of that is called again by the next owner
		c.Fail(life)
	default:
		c.Reject(op.user.Policy, op.user.Node, flow.Failed, w.err, w.attempts)
	}
}

// Held implements flow.Holder.
func (op *async[K, V, U]) Held() int { return len(op.queue) }

// Wait implements flow.Holder.
func (op *async[K, V, U]) Wait(c *flow.Context, watermark int64) {
	if last := op.queue[len(op.queue)-1]; last.time && last.until == watermark {
		return
	}
	w := &pending[K, V, U]{context: flow.Context{Fired: c.Fired, Bounded: c.Bounded, Task: c.Task}, time: true, until: watermark}
	w.done.Store(true)
	op.queue = append(op.queue, w)
}

// Flush implements flow.Stateful: it waits for all that is in flight.
func (op *async[K, V, U]) Flush(c *flow.Context, _, _ int64) error {
	op.settle(c, 0)
	return c.Err
}

// noStore is a flow.Stateful that has no store, for operators that hold records
// back between commits.
type noStore struct {
	neverFires
	node int
}

func (n noStore) Node() int                                             { return n.node }
func (noStore) Each(func(key any, w window.Span, value any) bool) error { return nil }
func (noStore) Committed(int64, state.Position)                         {}
func (noStore) WriteBehind(int64, int) (int, error)                     { return 0, nil }
func (noStore) Bytes() int64                                            { return 0 }
func (noStore) Dirty() int                                              { return 0 }
func (noStore) Show() bool                                              { return false }
func (noStore) Unwritten() int                                          { return 0 }
func (noStore) Evict(int64) (int64, error)                              { return 0, nil }
