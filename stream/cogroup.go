package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Cogrouped is several grouped streams that have one aggregate for each key in
// common: each adds to it in a way of its own. It is a value; With returns another.
//
// Records are taken in the order of their event times, as far as they are there to
// be read. The streams must be partitioned alike: Run checks that their topics have
// equal numbers of partitions, and names each topic's number if they do not. A
// function that fails meets the error policy of the first stream.
type Cogrouped[K, A any] struct {
	top    *Topology
	inputs []cogroupedInput[K, A]
}

// A cogroupedInput is one of the streams.
type cogroupedInput[K, A any] struct {
	top  *Topology
	node *graph.Node
	at   any // its outlet
	add  any // the function of the user's
	// join attaches the stream; kept says that what its records add will be kept, and
	// not only folded.
	join func(input int, kept bool, n *graph.Node, into *outlet[K, operator.Share[A]])
	// keep encodes what is kept of the stream.
	keep func(input int) (serde.Serde[operator.Share[A]], error)
}

var (
	errCogroupedTwice = errors.New("it is given the same stream twice: let one function do what both do")
	errNotCogrouped   = errors.New("the stream is none of those that were grouped together: give Late what Cogroup or With was called with")
)

// Cogroup lets the stream share an aggregate with others, which With adds: one
// function for each stream says what its records add to an A. add may change its
// argument and return it.
func (g Grouped[K, V]) Cogroup[A any](add func(A, V) A) Cogrouped[K, A] {
	return Cogrouped[K, A]{top: g.from.top}.With(g, add)
}

// With is c and another stream, of values of any type.
func (c Cogrouped[K, A]) With[V any](g Grouped[K, V], add func(A, V) A) Cogrouped[K, A] {
	from := g.from.at
	c.inputs = append(c.inputs[:len(c.inputs):len(c.inputs)], cogroupedInput[K, A]{
		top: g.from.top, node: from.node, at: from, add: add,
		join: func(input int, kept bool, n *graph.Node, into *outlet[K, operator.Share[A]]) {
			attachInput(from, n, into.build, func(next flow.Push[K, operator.Share[A]]) flow.Push[K, V] {
				return operator.Contribute(input, add, kept, next)
			})
		},
		keep: func(input int) (serde.Serde[operator.Share[A]], error) {
			value, err := valueSerdeOf[V](g.from.top)
			return operator.SharesOf(input, add, value), err
		},
	})
	return c
}

// Aggregate folds the values of every key into an A that starts as zero().
func (c Cogrouped[K, A]) Aggregate[_ OnDemand](name string, zero func() A, opts ...state.Option) Table[K, A] {
	h := together(c, false)
	t := aggregated(h, "aggregate", name, sharedFold(zero, nil), opts)
	given(c.top, t.out.node, zero)
	return t
}

// Windowed cuts every key's records into windows.
func (c Cogrouped[K, A]) Windowed[_ OnDemand](w window.Fixed) CogroupedWindows[K, A] {
	return CogroupedWindows[K, A]{c, Windowed[K, operator.Share[A]]{h: together(c, false), w: w, late: &lateOutlet[K, operator.Share[A]]{}}}
}

// Sessions cuts every key's records into sessions: those of all streams together
// make them.
func (c Cogrouped[K, A]) Sessions[_ OnDemand](w window.Session) CogroupedSessions[K, A] {
	return CogroupedSessions[K, A]{c, Sessions[K, operator.Share[A]]{h: together(c, false), w: w, late: &lateOutlet[K, operator.Share[A]]{}}}
}

// Sliding lets windows slide over every key's records: those of all streams together
// make them.
func (c Cogrouped[K, A]) Sliding[_ OnDemand](w window.Slide) CogroupedSliding[K, A] {
	return CogroupedSliding[K, A]{c, slidingOver(together(c, true), w)}
}

// Cumulative cuts every key's records into windows that grow step by step.
func (c Cogrouped[K, A]) Cumulative[_ OnDemand](w window.Growing) CogroupedCumulative[K, A] {
	return CogroupedCumulative[K, A]{c, cumulativeOver(together(c, true), w)}
}

// Forever puts all records of a key into one window: see Grouped.Forever. For
// EveryRecords, those of all streams are counted together.
func (c Cogrouped[K, A]) Forever[_ OnDemand](when ...Trigger) CogroupedForever[K, A] {
	return CogroupedForever[K, A]{Forever[K, operator.Share[A]]{h: together(c, false), when: when}}
}

// sharedFold folds what records of any of the streams add.
func sharedFold[A any](zero func() A, merge func(A, A) A) operator.Fold[operator.Share[A], A] {
	return aggregateOf(zero, func(a A, s operator.Share[A]) A { return s.AddTo(a) }, merge)
}

// together is the one stream that the inputs make, of what their records add. kept says
// that some of that may be kept.
func together[K, A any](c Cogrouped[K, A], kept bool) handle[K, operator.Share[A]] {
	var parents []*graph.Node
	var ins []cogroupedInput[K, A]
	foreign, twice := false, false
	for i, in := range c.inputs {
		if in.top != c.top {
			foreign = true
			continue
		}
		for _, before := range c.inputs[:i] {
			twice = twice || before.at == in.at
		}
		ins, parents = append(ins, in), append(parents, in.node)
	}
	n := c.top.graph.Add(graph.Stateless, "cogroup", "", parents...)
	n.Unused = "nothing is aggregated: follow it with Aggregate"
	if foreign {
		c.top.graph.Fail(n, errOtherTopology)
	}
	if twice {
		c.top.graph.Fail(n, errCogroupedTwice)
	}
	out := &outlet[K, operator.Share[A]]{node: n}
	for i, in := range ins {
		given(c.top, n, in.add)
		n.KeyChanged = n.KeyChanged || in.node.KeyChanged
		in.join(i, kept, n, out)
	}
	return handle[K, operator.Share[A]]{top: c.top, at: out}
}
