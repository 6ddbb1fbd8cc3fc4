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

// A Joiner is what users' functions make of a pair, and of a record that met
// none; the latter are nil where none of that side leaves.
type Joiner[L, R, O any] struct {
	Pair  func(L, R) O
	Left  func(L) O
	Right func(R) O
	Where func(L, R) bool // interval joins only: an extra condition for a match; nil if there is none
}

// A JoinSpec is what a join of two streams is made of.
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
	Hold       int64 // how far the operator's input is behind the task's watermark, ms
	Next       flow.Push[K, O]
}

// A Join pairs the records of two streams that are near each other in time.
// Those that wait are in one buffer, and so leave in one order.
type Join[K, L, R, O any] struct {
	base[K, L, waiting[L, R]]
	closing
	store   *state.Buffer[waiting[L, R]]
	window  join.Window
	kind    join.Kind
	joiner  Joiner[L, R, O]
	next    flow.Push[K, O]
	rightOf func(*waiting[L, R]) R // a row's value in the role of a right one
	held    int64                  // how far the output is behind the input
	step    int64                  // rows that leave quietly do so in steps of so many ms; 1: at once
	nearest int64                  // the earliest deadline that the task knows of
	record  waiting[L, R]          // the one at hand: users' functions get at it, which would put it on the heap
}

// NewJoin makes the operator for one task. Its input is PushLeft and PushRight.
func NewJoin[K, L, R, O any](t *flow.Task, s JoinSpec[K, L, R, O]) (*Join[K, L, R, O], error) {
	reach := [2]int64{s.Window.ReachMs(join.Left), s.Window.ReachMs(join.Right)}
	return newJoin(t, s, reach, func(w *waiting[L, R]) R { return w.right })
}

// NewSelfJoin makes the inner join of a stream with itself for one task. Each
// record is kept once, on the left. Its input is PushSelf.
func NewSelfJoin[K, V, O any](t *flow.Task, s JoinSpec[K, V, V, O]) (flow.Push[K, V], error) {
	reach := max(s.Window.ReachMs(join.Left), s.Window.ReachMs(join.Right))
	op, err := newJoin(t, s, [2]int64{reach, reach}, func(w *waiting[V, V]) V { return w.left })
	if err != nil {
		return nil, err
	}
	return func(c *flow.Context, k K, v V) { op.pushSelf(c, k, waiting[V, V]{left: v}) }, nil
}

func newJoin[K, L, R, O any](
	t *flow.Task, s JoinSpec[K, L, R, O], reach [2]int64, rightOf func(*waiting[L, R]) R,
) (*Join[K, L, R, O], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	value := waitingSerde[L, R]{s.Left, s.Right}
	quiet := [2]bool{!s.Kind.Keeps(join.Left), !s.Kind.Keeps(join.Right)}
	store, err := state.OpenBuffer(part, log, value, state.Wait{Reach: reach, Grace: s.Window.GraceMs(), Quiet: quiet}, progress)
	if err != nil {
		return nil, err
	}
	s.Joiner = joinerOnCopies(s.Joiner, deepcopy.ForStored[L](s.Left), deepcopy.ForStored[R](s.Right))
	op := &Join[K, L, R, O]{
		base: base[K, L, waiting[L, R]]{Spec: Spec[K, L, waiting[L, R]]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Value: value, Hold: s.Hold,
		}},
		closing: closing{store}, store: store, window: s.Window, kind: s.Kind, joiner: s.Joiner, next: s.Next, rightOf: rightOf,
		held: s.Window.HoldMs(s.Kind), step: 1, nearest: math.MaxInt64,
	}
	if s.Kind == join.Inner { // nobody sees when a row leaves: only whether it was met counts, which watermarks say
		op.step = 1 << bits.Len64(uint64(max(reach[0], reach[1])/64))
	}
	t.Register(op)
	return op, nil
}

// PushLeft takes a record of the left stream.
func (op *Join[K, L, R, O]) PushLeft(c *flow.Context, k K, v L) {
	op.push(c, k, waiting[L, R]{left: v})
}

// PushRight takes a record of the right stream.
func (op *Join[K, L, R, O]) PushRight(c *flow.Context, k K, v R) {
	op.push(c, k, waiting[L, R]{right: v, side: join.Right})
}

func (op *Join[K, L, R, O]) push(c *flow.Context, k K, w waiting[L, R]) {
	me := join.Row{Side: w.side, Time: c.Time, Carried: c.Carried}
	of, ok := op.admit(c, k, op.window.Late(me) || op.overHere(c, me))
	if !ok {
		return
	}
	op.record = w
	w.met = op.meet(c, k, of.Rows[me.Side.Other()], me, &op.record) && op.kind.Keeps(me.Side)
	if c.Err == nil {
		op.keep(c, of, me, w)
	}
}

// pushSelf takes a record in both roles.
func (op *Join[K, L, R, O]) pushSelf(c *flow.Context, k K, w waiting[L, R]) {
	left := join.Row{Side: join.Left, Time: c.Time, Carried: c.Carried}
	right := join.Row{Side: join.Right, Time: c.Time, Carried: c.Carried}
	lateLeft := op.window.Late(left) || op.overHere(c, left)
	lateRight := op.window.Late(right) || op.overHere(c, right)
	of, ok := op.admit(c, k, lateLeft && lateRight)
	if !ok {
		return
	}
	op.record = w
	if !lateLeft {
		op.meet(c, k, of.Rows[join.Left], left, &op.record)
	}
	if c.Err != nil {
		return
	}
	op.keep(c, of, left, w)
	if !lateRight { // it may meet itself
		op.meet(c, k, of.Rows[join.Left], right, &op.record)
	}
}

// overHere reports whether the wait of a record is over here: only after
// idleness is that so before it is so for the record itself.
func (op *Join[K, L, R, O]) overHere(c *flow.Context, me join.Row) bool {
	return op.window.OverAt(me.Side, me.Time) <= op.fired(c) || op.store.ClosedAt(int(me.Side), me.Time)
}

// admit returns what waits under the record's key. Records without key or value,
// and late ones, are dropped and counted.
func (op *Join[K, L, R, O]) admit(c *flow.Context, k K, late bool) (*state.Buffered[waiting[L, R]], bool) {
	key, ok := op.valued(c, k)
	if !ok {
		return nil, false
	}
	if late {
		c.Drop(op.Spec.Node, flow.Late)
		return nil, false
	}
	of, err := op.store.Of(key)
	if err != nil {
		c.Fail(err)
		return nil, false
	}
	return of, true
}

// meet pairs the record at hand with those of the other side that it meets, in
// the order of their times, and reports whether there were any.
func (op *Join[K, L, R, O]) meet(c *flow.Context, k K, others []*state.Row[waiting[L, R]], me join.Row, w *waiting[L, R]) (met bool) {
	lo, hi := op.window.Range(me.Side, me.Time)
	i := len(others)
	for i > 0 && others[i-1].Start >= lo { // what matches is most often at the end
		i--
	}
	others = others[i:]
	if len(others) == 0 || others[0].Start > hi {
		return false
	}
	ms, carried, headers, span := c.Time, c.Carried, c.Headers, c.Window
	for _, r := range others {
		other := join.Row{Side: me.Side.Other(), Time: r.Start, Carried: r.Start - r.Value.lag}
		if r.Start > hi || c.Err != nil {
			break
		}
		if op.window.Late(other) || !op.window.Meet(me, other) {
			continue
		}
		left, right := w, &r.Value
		if c.Headers = headers; me.Side == join.Right {
			left, right, c.Headers = right, left, r.Headers
		}
		_, c.Carried = join.Pair(me, other, op.held)
		c.Time, c.Window = op.window.PairTime(me, other), window.Span{}
		evaluated := true
		if op.joiner.Where != nil {
			var matches bool
			if matches, evaluated = op.where(c, left, right); evaluated && !matches {
				continue
			}
		}
		met = true
		if op.kind.Keeps(other.Side) && !r.Value.met {
			r.Value.met = true
			op.store.Touch(r)
		}
		if !evaluated { // the records may match, so neither is reported as unmatched
			continue
		}
		if o, ok := op.pair(c, left, right); ok {
			op.next(c, k, o)
		}
	}
	c.Time, c.Carried, c.Headers, c.Window = ms, carried, headers, span
	return met
}

// where evaluates the predicate under the error policy.
func (op *Join[K, L, R, O]) where(c *flow.Context, left, right *waiting[L, R]) (matches, ok bool) {
	return call(c, op.Policy, op.Spec.Node, func(l L) bool { return op.joiner.Where(l, op.rightOf(right)) }, left.left)
}

// pair runs the user's function under the policy. Where failures stop the task,
// and it is not slow, that takes no closure.
func (op *Join[K, L, R, O]) pair(c *flow.Context, left, right *waiting[L, R]) (o O, ok bool) {
	c.Operator = op.Spec.Node
	if op.Policy.Action == flow.Stop && op.Policy.Retry == 0 && c.Task.Watch == nil {
		return op.joiner.Pair(left.left, op.rightOf(right)), true
	}
	return call(c, op.Policy, op.Spec.Node, func(l L) O { return op.joiner.Pair(l, op.rightOf(right)) }, left.left)
}

// keep lets a record wait.
func (op *Join[K, L, R, O]) keep(c *flow.Context, of *state.Buffered[waiting[L, R]], me join.Row, w waiting[L, R]) {
	w.lag = me.Time - me.Carried
	r := op.store.Insert(of, int(me.Side), me.Time)
	r.Value = w
	if me.Side == join.Left || op.kind.Keeps(join.Right) { // a pair has the headers of the left record
		r.Headers = c.Headers
	}
	op.store.Touch(r)
	if d := op.stepUp(op.window.OverAt(me.Side, me.Time)); d < op.nearest {
		op.nearest = d
		c.Task.Lower(int(op.Spec.Node), d)
	}
}

// stepUp is the first watermark at or after w at which rows leave.
func (op *Join[K, L, R, O]) stepUp(w int64) int64 {
	if over := w & (op.step - 1); over > 0 && w < math.MaxInt64-op.step {
		return w - over + op.step
	}
	return w
}

// Deadline implements flow.Stateful. It may rise without Fire, once what nobody
// wants to see is deleted: so it notes what it has told.
func (op *Join[K, L, R, O]) Deadline() int64 {
	op.nearest = op.stepUp(op.store.Deadline())
	return op.nearest
}

// Fire implements flow.Stateful: rows leave whose wait is over, alone if they met
// none and their side does so.
func (op *Join[K, L, R, O]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if watermark != math.MaxInt64 {
		watermark &^= op.step - 1
	}
	more, err := op.store.Close(watermark, limit, func(r *state.Row[waiting[L, R]]) (bool, error) {
		if r.Value.met || !op.kind.Keeps(r.Value.side) {
			return false, nil
		}
		return true, op.leave(c, r)
	})
	return more, err
}

// leave emits a record that met none.
func (op *Join[K, L, R, O]) leave(c *flow.Context, r *state.Row[waiting[L, R]]) error {
	carried := op.window.Alone(r.Value.side, r.Start, op.held)
	alone := func(c *flow.Context, k K, w waiting[L, R]) {
		o, ok := call(c, op.Policy, op.Spec.Node, func(w *waiting[L, R]) O {
			if w.side == join.Left {
				return op.joiner.Left(w.left)
			}
			return op.joiner.Right(w.right)
		}, &w)
		if ok {
			op.next(c, k, o)
		}
	}
	return op.emit(c, alone, op.store.Key(r), r, r.Start, carried, window.Span{}, false)
}

// Flush implements flow.Stateful.
func (op *Join[K, L, R, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, func(r *state.Row[waiting[L, R]]) error {
		r.Headers = op.own(r.Headers)
		return nil
	})
}

// Resume implements flow.Stateful.
func (op *Join[K, L, R, O]) Resume() int64 { return op.store.Resume() }

// Each implements flow.Stateful: it shows the values that wait, with their times
// as windows of one millisecond.
func (op *Join[K, L, R, O]) Each(f func(key any, w window.Span, value any) bool) error {
	span := func(r *state.Row[waiting[L, R]]) window.Span { return window.Millis(r.Start, r.Start+1) }
	return op.each(op.store.All, func(key any, w window.Span, value any) bool {
		if of := value.(waiting[L, R]); of.side == join.Right {
			return f(key, w, of.right)
		} else {
			return f(key, w, of.left)
		}
	}, span)
}
