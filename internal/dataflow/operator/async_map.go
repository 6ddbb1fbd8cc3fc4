package operator

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// MapAsync is TryMap for a blocking function. Up to Calls calls run concurrently, but calls for the same key run
// sequentially. Results and watermarks are emitted in input order, so the output is identical to that of TryMap.
type MapAsync[K, V, U any] struct {
	Node   int32
	Policy *flow.Policy
	Key    serde.Serde[K]
	Calls  int
	Call   func(*flow.Context, K, V) (U, error) // receives a read-only copy of the record's context
	Next   flow.Push[K, U]
}

// queuedPerCall is the queue capacity per concurrent call. Spare capacity lets later calls run while a slow one blocks
// the head of the queue.
const queuedPerCall = 4

// async is a task's MapAsync operator. Its mutable fields are owned by the task's goroutine. A running call owns the outcome in its
// pending entry until it sends the entry to returned.
type async[K, V, U any] struct {
	noStore
	user        MapAsync[K, V, U]
	exec        flow.Executor
	task        *flow.Env
	retry       deepcopy.Func[V]
	synchronous bool                         // finish each call before accepting the next record
	queue       []*pending[K, V, U]          // in input order
	records     int                          // number of queue entries that are not watermarks
	unstarted   []*pending[K, V, U]          // queued records whose calls have not started
	last        map[string]*pending[K, V, U] // most recent queued record, by key
	running     int                          // number of calls that have started and not been taken from returned
	returned    chan *pending[K, V, U]       // has room for all running calls
	memory      callMemory
	key         []byte // scratch
}

// A pending is a queue entry: a record awaiting its result, or a watermark.
type pending[K, V, U any] struct {
	context     flow.Context // copied on arrival
	isWatermark bool
	watermark   int64 // valid if isWatermark is set
	claim       callClaim
	done        bool
	key         K
	id          string // the encoded key; empty if it has none
	value       V
	seed        uint64            // for jitter
	previous    *pending[K, V, U] // preceding record with the same key; nil once this call starts

	// The outcome of the call.
	result   U
	err      error
	attempts int
	fatal    bool // err must fail the task
}

// Open creates the operator instance for one task.
func (m MapAsync[K, V, U]) Open(t *flow.Env) flow.Push[K, V] {
	op := &async[K, V, U]{
		noStore: noStore{node: int(m.Node)}, user: m, exec: t.Async(), task: t, synchronous: t.Synchronous[int(m.Node)],
		last: map[string]*pending[K, V, U]{}, retry: retryCopier[V](m.Policy), returned: make(chan *pending[K, V, U], m.Calls),
	}
	op.memory.open(t)
	if t.Router != nil && t.Router.SavesInput(int(m.Node)) { // a dead letter needs the value as it was before the call
		op.retry = ArgumentCopier[V]()
	}
	t.Register(op)
	return op.push
}

func (op *async[K, V, U]) push(c *flow.Context, k K, v V) {
	if op.drain(c, queuedPerCall*op.user.Calls-1); c.Err != nil {
		return
	}
	w := &pending[K, V, U]{context: *c, key: k, value: v}
	if op.user.Policy.Retry > 0 {
		w.seed = c.JitterSeed()
	}
	if !c.Deleted && !op.chainByKey(c, w) {
		return
	}
	var latest *kgo.Record
	if len(op.queue) > 0 {
		latest = op.queue[len(op.queue)-1].context.Source
	}
	op.memory.holdInput(&w.claim, detach(&w.context, latest)+sizeAt(&w.key)+sizeAt(&w.value))
	op.queue = append(op.queue, w)
	op.records++
	if w.done = c.Deleted; !w.done {
		op.unstarted = append(op.unstarted, w)
	}
	if op.start(); op.synchronous {
		op.drain(c, 0)
	}
	for w.predecessors() >= queuedPerCall && c.Err == nil {
		op.drain(c, op.records-1)
	}
	for op.memory.isFull() && op.records > 0 && c.Err == nil {
		op.memory.budget.NeedsCommit = true
		op.drain(c, op.records-1)
		op.start()
	}
}

// detach copies the bytes that a context shares with a fetch response, and returns their number. Otherwise each queued record could keep
// a whole response in memory. The results of a FlatMap share one copy of their source, which is latest.
func detach(c *flow.Context, latest *kgo.Record) int64 {
	own := flow.CopyRecord(&kgo.Record{Key: c.RawKey, Headers: c.Headers})
	c.RawKey, c.Headers = own.Key, own.Headers
	size := flow.RecordSize(c.RawKey, nil, c.Headers)
	switch r := c.Source; {
	case r == nil:
	case latest != nil && isSameRecord(latest, r):
		c.Source = latest
	default:
		c.Source = flow.CopyRecord(r)
		size += flow.RecordSize(r.Key, r.Value, r.Headers)
	}
	return int64(size)
}

// isSameRecord also compares what operators upstream may change in a source for its dead letters: they omit its value, or add a header.
func isSameRecord(a, b *kgo.Record) bool {
	isSameHeader := func(x, y kgo.RecordHeader) bool { return x.Key == y.Key && bytes.Equal(x.Value, y.Value) }
	return a.Offset == b.Offset && a.Partition == b.Partition && a.Topic == b.Topic && len(a.Value) == len(b.Value) &&
		slices.EqualFunc(a.Headers, b.Headers, isSameHeader)
}

// predecessors counts the unfinished earlier records with the same key. push keeps this small, because their calls run
// sequentially and a commit waits for all of them.
func (w *pending[K, V, U]) predecessors() (n int) {
	for b := w.previous; b != nil && !b.done; b = b.previous {
		n++
	}
	return n
}

// chainByKey links w to the previous record with the same key. It returns false if the key cannot be encoded.
func (op *async[K, V, U]) chainByKey(c *flow.Context, w *pending[K, V, U]) bool {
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
	w.previous = op.last[w.id]
	op.last[w.id] = w
	return true
}

// start starts the calls that have no unfinished predecessor, up to the limits on concurrency and memory. The oldest call needs no free
// memory, because only its result can release any.
func (op *async[K, V, U]) start() {
	op.collect()
	kept := op.unstarted[:0]
	for i, w := range op.unstarted {
		if op.running >= op.user.Calls || op.memory.isFull() && w != op.queue[0] {
			kept = append(kept, op.unstarted[i:]...)
			break
		}
		if w.previous != nil && !w.previous.done {
			kept = append(kept, w)
			continue
		}
		w.previous = nil
		op.running++
		op.memory.reserveResult(&w.claim)
		op.exec.Go(func() { op.call(w) })
		op.collect() // an executor may finish calls in Go, and then does not report them in Wait
	}
	clear(op.unstarted[len(kept):])
	op.unstarted = kept
}

// collect marks the entries whose calls have returned.
func (op *async[K, V, U]) collect() {
	for len(op.returned) > 0 {
		w := <-op.returned
		w.done = true
		op.running--
		op.memory.holdResult(&w.claim, sizeAt(&w.result))
	}
}

// call runs the user function, retrying according to the policy. It may run on another goroutine.
func (op *async[K, V, U]) call(w *pending[K, V, U]) {
	defer func() { op.returned <- w }()
	for w.attempts = 1; ; w.attempts++ {
		w.result, w.err = op.attempt(w)
		if w.err == nil || w.attempts > op.user.Policy.Retry || flow.IsPermanent(w.err) {
			return
		}
		if err := op.task.Sleep(op.user.Policy.Delay(w.attempts, w.seed).Milliseconds()); err != nil {
			w.err, w.fatal = err, true
			return
		}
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

// emitCompleted emits queue entries up to the first unfinished one.
func (op *async[K, V, U]) emitCompleted(c *flow.Context) {
	for op.collect(); len(op.queue) > 0 && op.queue[0].done && c.Err == nil; op.collect() {
		op.emitHead(c)
	}
}

// drain emits results, blocking until at most limit records remain queued.
func (op *async[K, V, U]) drain(c *flow.Context, limit int) {
	for op.emitCompleted(c); op.records > limit && c.Err == nil; op.emitCompleted(c) {
		if op.start(); !op.queue[0].done {
			if err := op.wait(); err != nil {
				c.Fail(err)
				return
			}
		}
	}
}

// wait blocks until a call completes.
func (op *async[K, V, U]) wait() error {
	began := time.Now()
	defer func() { op.task.Waited += time.Since(began) }()
	if op.task.Watch != nil {
		defer op.task.Watch.Time(op.user.Node)()
	}
	return op.exec.Wait()
}

// emitHead dequeues the oldest entry and emits it with its original context.
func (op *async[K, V, U]) emitHead(c *flow.Context) {
	w := op.queue[0]
	op.queue[0] = nil
	if op.queue = op.queue[1:]; op.last[w.id] == w {
		delete(op.last, w.id)
	}
	saved := *c
	*c = w.context
	if w.isWatermark {
		op.task.Pass(op.node, w.watermark)
	} else {
		op.records--
		op.memory.release(w.claim)
		op.emitResult(c, w)
	}
	saved.Err = c.Err
	*c = saved
}

func (op *async[K, V, U]) emitResult(c *flow.Context, w *pending[K, V, U]) {
	c.Operator = op.user.Node
	canceled := op.task.Life.Err()
	switch {
	case w.err == nil:
		op.user.Next(c, w.key, w.result)
	case w.fatal:
		c.Fail(w.err)
	case canceled != nil: // the task is stopping; its next owner repeats the call
		c.Fail(canceled)
	default:
		c.RejectInput(op.user.Policy, op.user.Node, w.key, w.value, "", w.err, w.attempts)
	}
}

// Held implements flow.Holder.
func (op *async[K, V, U]) Held() int { return len(op.queue) }

// Wait implements flow.Holder.
func (op *async[K, V, U]) Wait(c *flow.Context, watermark int64) {
	if last := op.queue[len(op.queue)-1]; last.isWatermark && last.watermark == watermark {
		return
	}
	context := flow.Context{Fired: c.Fired, Order: c.Order, Due: math.MinInt64, Bounded: c.Bounded, Env: c.Env}
	w := &pending[K, V, U]{context: context, isWatermark: true, watermark: watermark, done: true}
	op.queue = append(op.queue, w)
}

// Flush implements flow.Stateful. It waits for all calls and emits their results.
func (op *async[K, V, U]) Flush(c *flow.Context, _, _ int64) error {
	op.drain(c, 0)
	return c.Err
}

// noStore provides no-op flow.Stateful methods for operators that buffer records between commits but have no store.
type noStore struct {
	neverFires
	node int
}

func (n noStore) Node() int                                             { return n.node }
func (noStore) Each(func(key any, w window.Span, value any) bool) error { return nil }
func (noStore) Committed(int64, store.Position)                         {}
func (noStore) WriteBehind(int64, int) (int, error)                     { return 0, nil }
func (noStore) Bytes() int64                                            { return 0 }
func (noStore) Dirty() int                                              { return 0 }
func (noStore) Show() bool                                              { return false }
func (noStore) Unwritten() int                                          { return 0 }
func (noStore) Evict(int64) (int64, error)                              { return 0, nil }
