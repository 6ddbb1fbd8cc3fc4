package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Tag identifies a typed side output of a processor; see [Context.EmitTo] and [Stream.Side].
type Tag[V any] struct{ name string }

// NewTag returns a tag that identifies a processor's side output (an additional output stream) called name, with values
// of type V. Write to the output with [Context.EmitTo] and read it with [Stream.Side].
func NewTag[V any](name string) Tag[V] { return Tag[V]{name} }

var errNoProcessor = errors.New("cannot read a side output from this stream: only the stream that Process returns has side outputs")

// Side returns the stream of values that a processor emits to t. s must be the stream returned by Process. Values
// emitted to a tag without a Side call are silently discarded.
func (s Stream[K, V]) Side[V2 any](t Tag[V2]) Stream[K, V2] {
	top := s.h.top
	sides, _ := top.sides[s.h.at.node].(*sideOutlets[K])
	if sides == nil {
		n := top.graph.Add(graph.Output, graph.OpSide, "", s.h.at.node)
		top.graph.Fail(n, errNoProcessor)
		return Stream[K, V2]{handle[K, V2]{top: top, at: &outlet[K, V2]{node: n}}}
	}
	s.h.at.node.Use() // the main output may be left unused
	if old, ok := sides.outlets[t.name]; ok {
		if out, same := old.(*side[K, V2]); same {
			return Stream[K, V2]{handle[K, V2]{top: top, at: out.outlet}}
		}
		n := top.graph.Add(graph.Output, graph.OpSide, "", s.h.at.node)
		top.graph.Fail(n, errors.New("side output "+t.name+" is already declared with a different type"))
		return Stream[K, V2]{handle[K, V2]{top: top, at: &outlet[K, V2]{node: n}}}
	}
	out := &outlet[K, V2]{node: top.graph.Add(graph.Output, graph.OpSide, "", s.h.at.node)}
	sides.outlets[t.name] = &side[K, V2]{out}
	return Stream[K, V2]{handle[K, V2]{top: top, at: out}}
}

// sideOutlets are the side outputs of a processor, by tag.
type sideOutlets[K any] struct{ outlets map[string]sideOutlet[K] }

// sideOutlet is a *side with its value type erased.
type sideOutlet[K any] interface {
	build(t *flow.Env) (any, error)
}

type side[K, U any] struct{ outlet *outlet[K, U] }

func (s *side[K, U]) build(t *flow.Env) (any, error) {
	push, err := s.outlet.build(t)
	return &sideOutput[U]{deepcopy.For[U](), func(c *flow.Context, key any, u U) {
		k, _ := key.(K)
		push(c, k, u)
	}}, err
}

// A sideOutput receives the values of one tag in one task.
type sideOutput[U any] struct {
	copyValue deepcopy.Func[U]
	push      func(c *flow.Context, key any, u U)
}

// build creates the operators downstream of each side output.
func (s *sideOutlets[K]) build(t *flow.Env) (map[string]any, error) {
	built := map[string]any{}
	for name, o := range s.outlets {
		var err error
		if built[name], err = o.build(t); err != nil {
			return nil, err
		}
	}
	return built, nil
}
