package stream

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

var errNilFunction = errors.New("the function is nil")

// A handle points at one outlet of a topology. Its empty array of functions
// costs nothing and makes handles of different types different to the compiler,
// so that no conversion can turn one stream into another.
type handle[K, V any] struct {
	_   [0]func(K, V)
	top *Topology
	at  *outlet[K, V]
}

// An outlet is where records leave an operator. Operators downstream hang
// themselves on it; when a task is made, it is asked for what they become.
type outlet[K, V any] struct {
	node *graph.Node
	next []func(*flow.Task) (flow.Push[K, V], error)

	consumers map[int]*graph.Node     // by index in next
	borrowed  func() deepcopy.Func[V] // returns the copier of values that the producer still uses; nil if it hands them over
}

// build makes the operators downstream for a task.
func (o *outlet[K, V]) build(t *flow.Task) (flow.Push[K, V], error) {
	pushes := make([]flow.Push[K, V], 0, len(o.next))
	for _, next := range o.next {
		p, err := next(t)
		if err != nil {
			return nil, err
		}
		pushes = append(pushes, p)
	}
	isolate(o, pushes)
	return operator.FanOut(pushes), nil
}

// buildOr is build, or nil for an outlet that nobody asked for.
func buildOr[K, V any](o *outlet[K, V], t *flow.Task) (flow.Push[K, V], error) {
	if o == nil {
		return nil, nil
	}
	return o.build(t)
}

// attach hangs the operator of a node on an outlet: build makes it, once per
// task.
func attach[K, V any](o *outlet[K, V], n *graph.Node, build func(t *flow.Task) (flow.Push[K, V], error)) {
	attachInput(o, n, build, func(push flow.Push[K, V]) flow.Push[K, V] { return push })
}

// attachInput hangs one of several inputs of a node's operator on an outlet: build
// makes the operator, once per task and for all of them; push is what takes this
// input.
func attachInput[K, V, Op any](
	o *outlet[K, V], n *graph.Node, build func(t *flow.Task) (Op, error), push func(Op) flow.Push[K, V],
) {
	if o.consumers == nil {
		o.consumers = map[int]*graph.Node{}
	}
	o.consumers[len(o.next)] = n
	o.next = append(o.next, func(t *flow.Task) (flow.Push[K, V], error) {
		op, err := flow.Memo(t, n.ID, func() (Op, error) { return build(t) })
		if err != nil {
			return nil, err
		}
		return gated(o, n, push(op)), nil
	})
}

// derive adds a stateless operator below s, which calls the function f of the
// user's. make makes it out of what is downstream.
func derive[K, V, K2, V2 any](
	s handle[K, V], op string, f any, make func(n int32, p *flow.Policy, next flow.Push[K2, V2]) flow.Push[K, V],
) handle[K2, V2] {
	n := s.top.graph.Add(graph.Stateless, op, "", s.at.node)
	given(s.top, n, f)
	out := &outlet[K2, V2]{node: n}
	attach(s.at, n, func(t *flow.Task) (flow.Push[K, V], error) {
		next, err := out.build(t)
		return make(int32(n.ID), n.Policy, next), err
	})
	return handle[K2, V2]{top: s.top, at: out}
}

// given notes it as a mistake if one of the functions of an operator is nil.
func given(top *Topology, n *graph.Node, functions ...any) {
	for _, f := range functions {
		if v := reflect.ValueOf(f); v.Kind() == reflect.Func && v.IsNil() {
			top.graph.Fail(n, errNilFunction)
		}
	}
}

// looked marks the stream's windows as seen by a function of the user's.
func (h handle[K, V]) looked() handle[K, V] {
	h.at.node.WindowLost = false
	return h
}
