package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A Processor turns the records of one stream into values of another, under
// the same keys. Its methods and its timers are called by one goroutine. One
// that also has the method Open(context.Context) error or Close() error has it
// called when its task starts or stops; a task may start again and again.
//
// What a call of Process or of a timer does (state, timers, what it emits) is
// done as a whole when it returns nil. When it returns an error or panics it has
// done nothing, and the stream's error policy applies; a timer has then rung all
// the same.
type Processor[K, V, V2 any] interface {
	// Process handles one record.
	Process(ctx *Context[V2], r Record[K, V]) error
}

// Process runs the processors that declare returns, one per task. Build calls
// it as well, only to learn what state and timers it declares. All its state is
// kept in the store called name. With state or timers, records without a key
// are dropped and counted; tombstones are seen as Record.Deleted.
func (s Stream[K, V]) Process[P Processor[K, V, V2], V2 any](name string, declare func(*Operator) P) Stream[K, V2] {
	top := s.h.top
	n := top.graph.Add(graph.Stateful, "process", name, s.h.at.node)
	if name == "" {
		top.graph.Fail(n, graph.ValidName(name))
	}
	given(top, n, declare)
	n.Store = &state.Descriptor{Name: name, Kind: state.Processing}
	n.WindowLost = false
	n.Check = func(n *graph.Node) error { return checkProcessor[K, V, V2](top, n, declare) }
	out := &outlet[K, V2]{node: n}
	sides := &sideOutlets[K]{outlets: map[string]sideOutlet[K]{}}
	top.sides[n] = sides
	attach(s.h.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(t)
		if err != nil {
			return nil, err
		}
		built, err := sides.build(t)
		if err != nil {
			return nil, err
		}
		return openProcessor(top, n, t, declare, next, built)
	})
	return Stream[K, V2]{handle[K, V2]{top: top, at: out}}
}

// checkProcessor learns what the processor declares, and completes its node.
func checkProcessor[K, V, V2 any, P Processor[K, V, V2]](top *Topology, n *graph.Node, declare func(*Operator) P) error {
	op := &Operator{top: top, names: map[string]bool{}}
	if _, err := declared(op, declare); err != nil {
		return err
	}
	errs := op.errs
	n.Shares = nil
	for _, s := range op.shared {
		n.Shares = append(n.Shares, s.node)
	}
	for name, t := range op.timers {
		errs = append(errs, checkRing[K, V2](name, t))
	}
	if len(op.pieces) == 0 {
		n.Kind = graph.Stateless
		if len(op.shared) > 0 && n.KeyChanged {
			errs = append(errs, errKeyChanged)
		}
		return errors.Join(errs...)
	}
	n.Kind = graph.Stateful
	n.Store.Pieces = map[string]state.Piece{}
	for _, d := range op.pieces {
		name, piece := state.Name(d)
		n.Store.Pieces[name] = piece
	}
	n.Pieces, n.Layout = op.asked, state.RowsByPiece(n.Store.Pieces)
	n.Codec = codec{parse: parses(chosen[K](top)), key: decodes(chosen[K](top))}
	key, err := serdeOf[K](top)
	if err == nil {
		err = serde.CheckKey(key)
		n.Store.Key = serde.Describe(key)
	}
	n.AnyKey = op.schedules
	switch {
	case op.keyed:
		err = errors.Join(keysTogether(n), err)
	case n.KeyChanged:
		err = errors.Join(errKeyChanged, err)
	}
	return errors.Join(append(errs, err)...)
}

// checkRing checks the types of what a timer calls.
func checkRing[K, V2 any](name string, t declaredTimer) error {
	var want any = (func(*Context[V2], K, time.Time) error)(nil)
	_, ok := t.ring.(func(*Context[V2], K, time.Time) error)
	what := "timer"
	if state.OfTask(t.t) {
		want, what = (func(*TaskContext[K, V2], time.Time) error)(nil), "schedule"
		_, ok = t.ring.(func(*TaskContext[K, V2], time.Time) error)
	}
	if !ok {
		return fmt.Errorf("%s %s calls a %T, and must call a %T", what, name, t.ring, want)
	}
	return nil
}

// declared calls declare.
func declared[P any](op *Operator, declare func(*Operator) P) (p P, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the function that declares the processor: %w", flow.Recovered(r))
		}
	}()
	return declare(op), nil
}

// openProcessor makes the operator of a processor for a task.
func openProcessor[K, V, V2 any, P Processor[K, V, V2]](
	top *Topology, n *graph.Node, t *flow.Task, declare func(*Operator) P, next flow.Push[K, V2], sides map[string]any,
) (flow.Push[K, V], error) {
	op := &Operator{top: top, names: map[string]bool{}}
	p, err := declared(op, declare)
	if err != nil {
		return nil, err
	}
	key, err := serdeOf[K](top)
	if err != nil && len(op.pieces) > 0 {
		return nil, err
	}
	call := &operator.Call[V2]{}
	ctx := &Context[V2]{Context: t.Life, call: call, sides: sides, where: n, copyValue: deepcopy.For[V2]()}
	var retry deepcopy.Func[V]
	if n.Policy.Retry > 0 {
		retry = operator.ArgumentCopier[V]()
	}
	rings := map[*state.Timer]func(*Context[V2], K, time.Time) error{}
	for _, timer := range op.timers {
		if ring, ok := timer.ring.(func(*TaskContext[K, V2], time.Time) error); ok {
			whole := &TaskContext[K, V2]{t.Life, ctx, next}
			rings[timer.t] = func(_ *Context[V2], _ K, at time.Time) error { return ring(whole, at) }
			continue
		}
		rings[timer.t] = timer.ring.(func(*Context[V2], K, time.Time) error)
	}
	user := operator.Processor[K, V, V2]{
		Spec: operator.Spec[K, V, struct{}]{Node: int32(n.ID), Policy: n.Policy, Descriptor: *n.Store, Key: key, Hold: t.Holds[n.ID]},
		Call: call, Next: next, Keyed: op.keyed, Scheduled: op.schedules,
		Process: func(c *flow.Context, k K, v V) error {
			ctx.at(k)
			return p.Process(ctx, recordOf(c, k, retry.Of(v)))
		},
		Ring: func(_ *flow.Context, timer *state.Timer, k K, at int64) error {
			ctx.at(k)
			return rings[timer](ctx, k, time.UnixMilli(at).UTC())
		},
	}
	if user.Shared, err = op.openShared(t); err != nil {
		return nil, err
	}
	if err := opened(t, n, p); err != nil {
		return nil, err
	}
	if n.Kind == graph.Stateless {
		return user.Stateless(), nil
	}
	return user.Open(t, op.pieces)
}

// opened calls the processor's Open, and sees to its Close.
func opened(t *flow.Task, n *graph.Node, p any) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("processor %s: Open: %w", n.Name, flow.Recovered(r))
		}
	}()
	if c, ok := p.(interface{ Close() error }); ok {
		t.OnClose(c.Close)
	}
	if o, ok := p.(interface{ Open(context.Context) error }); ok {
		if err := o.Open(t.Life); err != nil {
			return fmt.Errorf("processor %s: Open: %w", n.Name, err)
		}
	}
	return nil
}
