package operator

import (
	"math"
	"math/bits"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Joiner holds the user functions that compute join results. Left and Right handle unmatched records, and are nil if
// the join does not emit those for that side.
type Joiner[L, R, O any] struct {
	Pair  func(L, R) O
	Left  func(L) O
	Right func(R) O
	Where func(L, R) bool // interval joins only: an extra condition for a match; nil if there is none
}

// A JoinSpec configures a stream-stream join.
type JoinSpec[K, L, R, O any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor state.Descriptor
	Key        serde.Serde[K]
	Left       serde.Serde[L]
	Right      serde.Serde[R]
	Window     join.Window
	Kind       join.Kind
	Joiner     Joiner[L, R, O]
	Hold       int64 // lag of the input watermark behind the task's, in ms
	Next       flow.Push[K, O]
}

// A Join is a windowed stream-stream join. Both sides share one buffer, so unmatched records are emitted in a
// deterministic order.
type Join[K, L, R, O any] struct {
	base[K, L, joinRecord[L, R]]
	closing
	store            *state.Buffer[joinRecord[L, R]]
	window           join.Window
	kind             join.Kind
	joiner           Joiner[L, R, O]
	next             flow.Push[K, O]
	rightOf          func(*joinRecord[L, R]) R // returns a buffered value as the right operand
	outputLag        int64                     // watermark lag added by the join, in ms
	step             int64                     // granularity of buffer expiry in ms; 1 expires rows immediately
	reportedDeadline int64                     // earliest deadline reported to the task
	record           joinRecord[L, R]          // the current record; a local variable would escape to the heap
}

// NewJoin creates a task's stream-stream join. Feed it with PushLeft and PushRight.
func NewJoin[K, L, R, O any](t *flow.Task, s JoinSpec[K, L, R, O]) (*Join[K, L, R, O], error) {
	reach := [2]int64{s.Window.ReachMs(join.Left), s.Window.ReachMs(join.Right)}
	return newJoin(t, s, reach, func(w *joinRecord[L, R]) R { return w.right })
}

// NewSelfJoin creates a task's inner join of a stream with itself. Each record is buffered once, on the left side.
func NewSelfJoin[K, V, O any](t *flow.Task, s JoinSpec[K, V, V, O]) (flow.Push[K, V], error) {
	reach := max(s.Window.ReachMs(join.Left), s.Window.ReachMs(join.Right))
	op, err := newJoin(t, s, [2]int64{reach, reach}, func(w *joinRecord[V, V]) V { return w.left })
	if err != nil {
		return nil, err
	}
	return func(c *flow.Context, k K, v V) { op.pushSelf(c, k, joinRecord[V, V]{left: v}) }, nil
}

func newJoin[K, L, R, O any](
	t *flow.Task, s JoinSpec[K, L, R, O], reach [2]int64, rightOf func(*joinRecord[L, R]) R,
) (*Join[K, L, R, O], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	value := joinRecordSerde[L, R]{s.Left, s.Right}
	quiet := [2]bool{!s.Kind.Keeps(join.Left), !s.Kind.Keeps(join.Right)}
	store, err := state.OpenBuffer(part, log, value, state.Wait{Reach: reach, Grace: s.Window.GraceMs(), Quiet: quiet}, progress)
	if err != nil {
		return nil, err
	}
	s.Joiner = joinerOnCopies(s.Joiner, deepcopy.ForStored[L](s.Left), deepcopy.ForStored[R](s.Right))
	op := &Join[K, L, R, O]{
		base: base[K, L, joinRecord[L, R]]{Spec: Spec[K, L, joinRecord[L, R]]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Value: value, Hold: s.Hold,
		}},
		closing: closing{store}, store: store, window: s.Window, kind: s.Kind, joiner: s.Joiner, next: s.Next, rightOf: rightOf,
		outputLag: s.Window.HoldMs(s.Kind), step: 1, reportedDeadline: math.MaxInt64,
	}
	if s.Kind == join.Inner { // expiry can be batched: it emits nothing, and watermarks decide matches
		op.step = 1 << bits.Len64(uint64(max(reach[0], reach[1])/64))
	}
	t.Register(op)
	return op, nil
}

// PushLeft processes a record of the left stream.
func (op *Join[K, L, R, O]) PushLeft(c *flow.Context, k K, v L) {
	op.push(c, k, joinRecord[L, R]{left: v})
}

// PushRight processes a record of the right stream.
func (op *Join[K, L, R, O]) PushRight(c *flow.Context, k K, v R) {
	op.push(c, k, joinRecord[L, R]{right: v, side: join.Right})
}

func (op *Join[K, L, R, O]) push(c *flow.Context, k K, w joinRecord[L, R]) {
	current := join.Row{Side: w.side, Time: c.Time, Carried: c.Carried}
	buffered, ok := op.admit(c, k, op.window.Late(current) || op.expiredInTask(c, current))
	if !ok {
		return
	}
	op.record = w
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, buffered.Rows[current.Side.Other()], current)
		return
	}
	w.matched = op.emitMatches(c, k, buffered.Rows[current.Side.Other()], current, &op.record) && op.kind.Keeps(current.Side)
	if c.Err == nil {
		op.buffer(c, buffered, current, w)
	}
}

// pushSelf processes a record as both left and right input.
func (op *Join[K, L, R, O]) pushSelf(c *flow.Context, k K, w joinRecord[L, R]) {
	left := join.Row{Side: join.Left, Time: c.Time, Carried: c.Carried}
	right := join.Row{Side: join.Right, Time: c.Time, Carried: c.Carried}
	lateLeft := op.window.Late(left) || op.expiredInTask(c, left)
	lateRight := op.window.Late(right) || op.expiredInTask(c, right)
	buffered, ok := op.admit(c, k, lateLeft && lateRight)
	if !ok {
		return
	}
	op.record = w
	if c.Replays(op.Spec.Node) {
		op.replay(c, k, buffered.Rows[join.Left], left, right)
		return
	}
	if !lateLeft {
		op.emitMatches(c, k, buffered.Rows[join.Left], left, &op.record)
	}
	if c.Err != nil {
		return
	}
	op.buffer(c, buffered, left, w)
	if !lateRight { // the record may match itself
		op.emitMatches(c, k, buffered.Rows[join.Left], right, &op.record)
	}
}

// replay emits the one pair that failed for a redriven record, which is already buffered. The record is late if the
// other record of the pair has expired.
func (op *Join[K, L, R, O]) replay(c *flow.Context, k K, others []*state.Row[joinRecord[L, R]], sides ...join.Row) {
	for _, current := range sides {
		if op.emitMatches(c, k, others, current, &op.record) {
			return
		}
	}
	c.Drop(op.Spec.Node, flow.Late)
}

// pairID returns the Context.Pair of a match with other, the nth buffered record with its timestamp. It is never 0.
func pairID(c *flow.Context, other join.Row, nth int) uint64 {
	id := flow.PartOf(flow.PartOf(c.Part, 0)^c.Via, int(other.Side))
	return flow.PartOf(flow.PartOf(id, 0)^uint64(other.Time), nth) | 1<<63
}

// expiredInTask reports whether a record's join window has closed in this task. That precedes its carried watermark
// only after an input was idle.
func (op *Join[K, L, R, O]) expiredInTask(c *flow.Context, current join.Row) bool {
	return op.window.OverAt(current.Side, current.Time) <= op.fired(c) || op.store.ClosedAt(int(current.Side), current.Time)
}

// admit returns the records buffered under the current key. It drops and counts late records and those with a null key
// or value.
func (op *Join[K, L, R, O]) admit(c *flow.Context, k K, late bool) (*state.Buffered[joinRecord[L, R]], bool) {
	key, ok := op.requireKeyAndValue(c, k)
	if !ok {
		return nil, false
	}
	if late {
		c.Drop(op.Spec.Node, flow.Late)
		return nil, false
	}
	buffered, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return nil, false
	}
	return buffered, true
}

// emitMatches joins the current record with each match in others, in event-time order, and reports whether there was
// one.
func (op *Join[K, L, R, O]) emitMatches(
	c *flow.Context, k K, others []*state.Row[joinRecord[L, R]], current join.Row, w *joinRecord[L, R],
) (found bool) {
	lo, hi := op.window.Range(current.Side, current.Time)
	i := len(others)
	for i > 0 && others[i-1].Start >= lo { // matches are usually near the end
		i--
	}
	others = others[i:]
	if len(others) == 0 || others[0].Start > hi {
		return false
	}
	ms, carried, headers, span := c.Time, c.Carried, c.Headers, c.Window
	outerPair, replays, first := c.Pair, c.Replays(op.Spec.Node), 0
	for i, r := range others {
		other := join.Row{Side: current.Side.Other(), Time: r.Start, Carried: r.Start - r.Value.lag}
		if r.Start > hi || c.Err != nil {
			break
		}
		if r.Start != others[first].Start {
			first = i
		}
		if c.Pair = pairID(c, other, i-first); replays && c.Pair != c.Route().Site.Pair {
			continue
		}
		if op.window.Late(other) || !op.window.Meet(current, other) {
			continue
		}
		left, right := w, &r.Value
		if c.Headers = headers; current.Side == join.Right {
			left, right, c.Headers = right, left, r.Headers
		}
		_, c.Carried = join.Pair(current, other, op.outputLag)
		c.Time, c.Window = op.window.PairTime(current, other), window.Span{}
		evaluated := true
		if op.joiner.Where != nil {
			var matches bool
			if matches, evaluated = op.where(c, left, right); evaluated && !matches {
				continue
			}
		}
		found = true
		if op.kind.Keeps(other.Side) && !r.Value.matched {
			r.Value.matched = true
			op.store.Touch(r)
		}
		if !evaluated { // the records may match, so neither is reported as unmatched
			continue
		}
		if o, ok := op.pair(c, left, right); ok {
			op.next(c, k, o)
		}
	}
	c.Time, c.Carried, c.Headers, c.Window, c.Pair = ms, carried, headers, span, outerPair
	return found
}

// where evaluates the predicate under the error policy.
func (op *Join[K, L, R, O]) where(c *flow.Context, left, right *joinRecord[L, R]) (matches, ok bool) {
	return call(c, op.Policy, op.Spec.Node, func(l L) bool { return op.joiner.Where(l, op.rightOf(right)) }, left.left)
}

// pair calls the joiner under the error policy. The fast path avoids a closure.
func (op *Join[K, L, R, O]) pair(c *flow.Context, left, right *joinRecord[L, R]) (o O, ok bool) {
	c.Operator = op.Spec.Node
	if op.Policy.Action == flow.Stop && op.Policy.Retry == 0 && c.Task.Watch == nil {
		return op.joiner.Pair(left.left, op.rightOf(right)), true
	}
	return call(c, op.Policy, op.Spec.Node, func(l L) O { return op.joiner.Pair(l, op.rightOf(right)) }, left.left)
}

// buffer stores a record until its join window closes.
func (op *Join[K, L, R, O]) buffer(c *flow.Context, buffered *state.Buffered[joinRecord[L, R]], current join.Row, w joinRecord[L, R]) {
	w.lag = current.Time - current.Carried
	r := op.store.Insert(buffered, int(current.Side), current.Time)
	r.Value = w
	if current.Side == join.Left || op.kind.Keeps(join.Right) { // a pair has the headers of the left record
		r.Headers = c.Headers
	}
	op.store.Touch(r)
	if d := op.roundUpToStep(op.window.OverAt(current.Side, current.Time)); d < op.reportedDeadline {
		op.reportedDeadline = d
		c.Task.LowerDeadline(int(op.Spec.Node), d)
	}
}

// roundUpToStep rounds w up to a multiple of op.step.
func (op *Join[K, L, R, O]) roundUpToStep(w int64) int64 {
	if over := w & (op.step - 1); over > 0 && w < math.MaxInt64-op.step {
		return w - over + op.step
	}
	return w
}

// Deadline implements flow.Stateful. It updates op.reportedDeadline, because the store can discard rows that emit
// nothing, and so raise the deadline, without a call to Fire.
func (op *Join[K, L, R, O]) Deadline() int64 {
	op.reportedDeadline = op.roundUpToStep(op.store.Deadline())
	return op.reportedDeadline
}

// Fire implements flow.Stateful. It expires buffered records and emits the unmatched ones of an outer side.
func (op *Join[K, L, R, O]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if watermark != math.MaxInt64 {
		watermark &^= op.step - 1
	}
	more, err := op.store.Close(watermark, limit, func(r *state.Row[joinRecord[L, R]]) (bool, error) {
		if r.Value.matched || !op.kind.Keeps(r.Value.side) {
			return false, nil
		}
		return true, op.emitUnmatched(c, r)
	})
	return more, err
}

// emitUnmatched emits the outer join result for a record that had no match.
func (op *Join[K, L, R, O]) emitUnmatched(c *flow.Context, r *state.Row[joinRecord[L, R]]) error {
	carried := op.window.Alone(r.Value.side, r.Start, op.outputLag)
	unmatched := func(c *flow.Context, k K, w joinRecord[L, R]) {
		o, ok := call(c, op.Policy, op.Spec.Node, func(w *joinRecord[L, R]) O {
			if w.side == join.Left {
				return op.joiner.Left(w.left)
			}
			return op.joiner.Right(w.right)
		}, &w)
		if ok {
			op.next(c, k, o)
		}
	}
	return op.emit(c, unmatched, op.store.Key(r), r, r.Start, carried, window.Span{}, false)
}

// Flush implements flow.Stateful.
func (op *Join[K, L, R, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, func(r *state.Row[joinRecord[L, R]]) error {
		r.Headers = op.intern(r.Headers)
		return nil
	})
}

// Resume implements flow.Stateful.
func (op *Join[K, L, R, O]) Resume() int64 { return op.store.Resume() }

// Each implements flow.Stateful. It yields the buffered values, with each event time as a 1 ms window.
func (op *Join[K, L, R, O]) Each(f func(key any, w window.Span, value any) bool) error {
	span := func(r *state.Row[joinRecord[L, R]]) window.Span { return window.Millis(r.Start, r.Start+1) }
	return op.each(op.store.All, func(key any, w window.Span, value any) bool {
		if buffered := value.(joinRecord[L, R]); buffered.side == join.Right {
			return f(key, w, buffered.right)
		} else {
			return f(key, w, buffered.left)
		}
	}, span)
}
