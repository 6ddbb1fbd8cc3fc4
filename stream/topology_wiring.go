package stream

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
)

var errNilFunction = errors.New("a function argument is nil")

// handle refers to one outlet of a topology. The zero-size array field gives each instantiation a distinct underlying
// type, so that streams of different types cannot be converted to each other.
type handle[K, V any] struct {
	_   [0]func(K, V)
	top *Topology
	at  *outlet[K, V]
}

// outlet is a typed output of an operator. Downstream operators register constructors on it, which run when a task is
// created.
type outlet[K, V any] struct {
	node *graph.Node
	next []func(*flow.Env) (flow.Push[K, V], error)

	consumers []*graph.Node           // by index in next
	borrowed  func() deepcopy.Func[V] // returns the copier for values that the producer retains; nil if it transfers ownership
}

// build creates the downstream operators for task t and returns a function that pushes to all of them.
func (o *outlet[K, V]) build(t *flow.Env) (flow.Push[K, V], error) {
	pushes, nodes := make([]flow.Push[K, V], 0, len(o.next)), make([]*graph.Node, 0, len(o.next))
	for i, next := range o.next {
		if t.Omits(o.consumers[i].ID) {
			continue
		}
		p, err := next(t)
		if err != nil {
			return nil, err
		}
		pushes, nodes = append(pushes, p), append(nodes, o.consumers[i])
	}
	isolate(o, pushes, nodes)
	return operator.FanOut(pushes), nil
}

// openerOfLast returns a function that creates the operator of the node that was last attached to o; see graph.Node.OpenTable.
//
//go:noinline
func openerOfLast[K, V any](o *outlet[K, V]) func(*flow.Env) error {
	build := o.next[len(o.next)-1]
	return func(t *flow.Env) error {
		_, err := build(t)
		return err
	}
}

// buildIfUsed calls o.build, or returns nil if o is nil.
func buildIfUsed[K, V any](o *outlet[K, V], t *flow.Env) (flow.Push[K, V], error) {
	if o == nil {
		return nil, nil
	}
	return o.build(t)
}

// attach connects node n to outlet o. build creates the node's operator, once per task.
//
//go:noinline
func attach[K, V any](o *outlet[K, V], n *graph.Node, build func(t *flow.Env) (flow.Push[K, V], error)) {
	attachInput(o, n, build, func(push flow.Push[K, V]) flow.Push[K, V] { return push })
}

// attachInput connects outlet o to one input of a multi-input node. build creates the operator once per task for all
// inputs, and push selects the entry point for this input.
//
//go:noinline
func attachInput[K, V, Op any](
	o *outlet[K, V], n *graph.Node, build func(t *flow.Env) (Op, error), push func(Op) flow.Push[K, V],
) {
	port := nextPort(n, o.node, o.consumers)
	n.RecordInput(port, reflect.TypeOf(flow.Push[K, V](nil)))
	o.consumers = append(o.consumers, n)
	o.next = append(o.next, func(t *flow.Env) (flow.Push[K, V], error) {
		op, err := flow.Memo(t, n.ID, func() (Op, error) { return build(t) })
		if err != nil {
			return nil, err
		}
		input := gated(t, o, n, port, push(op))
		if n.Initial != nil {
			t.InitialPush[n.ID] = input
		}
		return input, nil
	})
}

// addStateless adds a stateless node downstream of s. f is the user function, which is checked for nil. make creates
// the operator, given its downstream.
func addStateless[K, V, K2, V2 any](
	s handle[K, V], op *graph.Operation, f any, make func(n int32, p *flow.Policy, next flow.Push[K2, V2]) flow.Push[K, V],
) handle[K2, V2] {
	n := s.top.graph.Add(graph.Stateless, op, "", s.at.node)
	requireFuncs(s.top, n, f)
	out := &outlet[K2, V2]{node: n}
	attach(s.at, n, func(t *flow.Env) (flow.Push[K, V], error) {
		next, err := out.build(t)
		return make(int32(n.ID), n.Policy, next), err
	})
	return handle[K2, V2]{top: s.top, at: out}
}

// requireFuncs records a build error on n if any of the functions is nil.
func requireFuncs(top *Topology, n *graph.Node, functions ...any) {
	for _, f := range functions {
		if v := reflect.ValueOf(f); v.Kind() == reflect.Func && v.IsNil() {
			top.graph.Fail(n, errNilFunction)
		} else if v.Kind() == reflect.Func {
			n.RecordFunction(v)
		}
	}
}

// markWindowSeen records that a user function had access to Record.Window, so Build no longer reports the window as
// lost.
func (h handle[K, V]) markWindowSeen() handle[K, V] {
	h.at.node.WindowLost = false
	return h
}
