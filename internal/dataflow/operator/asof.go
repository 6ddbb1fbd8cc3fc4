package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// An AsOfSpec is what a join with a versioned table is made of.
type AsOfSpec[K, V, V2, O any] struct {
	Node       int32
	Policy     *flow.Policy
	Descriptor state.Descriptor
	Key        serde.Serde[K]
	Value      serde.Serde[V]
	Table      *Versioned[K, V2]
	Grace      int64           // ms
	Pair       func(V, *V2) O  // nil: there was no version
	Inner      bool            // records that find no version go no further
	Hold       int64           // how far the operator's input is behind the task's watermark, ms
	Next       flow.Push[K, O] // what comes out
}

// asOf lets records wait until the watermark says that the table has all that
// there is of their time, then looks it up: what comes out depends neither on
// which input was read first, nor on how fast.
type asOf[K, V, V2, O any] struct {
	base[K, V, V]
	closing
	store   *state.Buffer[V]
	s       AsOfSpec[K, V, V2, O]
	wait    state.Wait
	copyRow deepcopy.Func[V2]
	nearest int64 // the earliest deadline that the task knows of
}

// AsOf makes the operator for one task.
func AsOf[K, V, V2, O any](t *flow.Task, s AsOfSpec[K, V, V2, O]) (flow.Push[K, V], error) {
	part, log, progress, err := t.Store(int(s.Node), s.Descriptor)
	if err != nil {
		return nil, err
	}
	wait := state.Wait{Grace: s.Grace, Apart: true}
	store, err := state.OpenBuffer(part, log, s.Value, wait, progress)
	if err != nil {
		return nil, err
	}
	s.Pair = onCopies(s.Pair, deepcopy.ForStored[V](s.Value), nil)
	op := &asOf[K, V, V2, O]{
		base: base[K, V, V]{Spec: Spec[K, V, V]{
			Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Value: s.Value, Hold: s.Hold,
		}},
		closing: closing{store}, store: store, s: s, wait: wait, nearest: store.Deadline(), copyRow: deepcopy.For[V2](),
	}
	t.Register(op)
	return op.push, nil
}

// push lets a record wait.
func (op *asOf[K, V, V2, O]) push(c *flow.Context, k K, v V) {
	key, ok := op.valued(c, k)
	if !ok {
		return
	}
	over := op.wait.OverAt(0, c.Time)
	if over <= op.now(c) || op.store.ClosedAt(0, c.Time) {
		c.Drop(op.Spec.Node, flow.Late)
		return
	}
	r, err := op.store.Add(key, 0, c.Time)
	if err != nil {
		c.Fail(err)
		return
	}
	r.Value, r.Headers = v, c.Headers
	op.store.Touch(r)
	if over < op.nearest {
		op.nearest = over
		c.Task.Lower(int(op.Spec.Node), over)
	}
}

// Fire implements flow.Stateful: records leave whose wait is over.
func (op *asOf[K, V, V2, O]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	more, err := op.store.Close(watermark, limit, func(r *state.Row[V]) (bool, error) {
		key := op.store.Key(r)
		v, err := op.s.Table.store.AsOf(flow.View(key), r.Start, op.wait.OverAt(0, r.Start)-1)
		if err != nil || v == nil && op.s.Inner {
			return false, err
		}
		leave := func(c *flow.Context, k K, value V) {
			o, ok := call(c, op.Policy, op.Spec.Node, func(value V) O {
				if v == nil {
					return op.s.Pair(value, nil)
				}
				found := op.copyRow.Of(v.Value) // a function that keeps or changes it does not reach the table
				return op.s.Pair(value, &found)
			}, value)
			if ok {
				op.s.Next(c, k, o)
			}
		}
		// The output is behind by grace, and so is what it carries.
		return true, op.emit(c, leave, key, r, r.Start, r.Start, window.Span{}, false)
	})
	op.nearest = op.store.Deadline()
	return more, err
}

// Flush implements flow.Stateful.
func (op *asOf[K, V, V2, O]) Flush(_ *flow.Context, commit, _ int64) error {
	return op.store.Flush(commit, func(r *state.Row[V]) error {
		r.Headers = op.own(r.Headers)
		return nil
	})
}

// Resume implements flow.Stateful.
func (op *asOf[K, V, V2, O]) Resume() int64 { return op.store.Resume() }

// Each implements flow.Stateful: it shows the values that wait, with their times
// as windows of one millisecond.
func (op *asOf[K, V, V2, O]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.each(op.store.All, f, func(r *state.Row[V]) window.Span { return window.Millis(r.Start, r.Start+1) })
}
