package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

var (
	errOtherTopology = errors.New("the streams belong to different topologies: create all inputs of an operator from one Topology")
	errWindowLost    = errors.New("windowed results would be written without their windows: put the window in the key " +
		"(SelectKeyRecord(stream.WindowKey)) or in the value (MapRecord)")
)

// To writes the stream to topic t. For windowed results, first put the window in the key (see [WindowKey]) or in the
// value; Build fails if the window would be lost.
func (s Stream[K, V]) To[_ OnDemand](t Topic[K, V]) {
	n := s.h.top.addSink(s.h.at.node, t.untyped())
	attach(s.h.at, n, func(task *flow.Env) (flow.Push[K, V], error) { return openSink(task, n, t) })
}

func (top *Topology) addSink(parent *graph.Node, t *untypedTopic) *graph.Node {
	n := top.graph.Add(graph.Sink, graph.OpSink, t.name, parent)
	n.Topic, n.Partitioner, n.CustomPartitioner = t.name, t.partitioner.flow(), t.custom
	n.Key, n.Value = serde.Describe(t.key), serde.Describe(t.value)
	top.sinkValues[t.name] = t.value
	needsInnerKey := n.InnerKey && !n.KeyChanged && !n.Partitioner.IsInner() && t.custom == nil && serde.WindowBytes(t.key) > 0
	n.Check = func(n *graph.Node) error {
		err := errors.Join(t.check(), checkWindow(n))
		if needsInnerKey {
			err = errors.Join(err, errNeedsInnerKey)
		}
		return err
	}
	n.Prepare = t.prepareFunc(true)
	return n
}

func checkWindow(n *graph.Node) error {
	if n.WindowLost {
		return errWindowLost
	}
	return nil
}

func openSink[K, V any](task *flow.Env, n *graph.Node, t Topic[K, V]) (flow.Push[K, V], error) {
	topic, err := task.SinkTopic(t.Name)
	if err != nil {
		return nil, fmt.Errorf("cannot open the output topic of sink %s: %w", n.Name, err)
	}
	sink := &operator.Sink[K, V]{
		Node: int32(n.ID), Policy: n.Policy, Key: t.Key, Value: t.Value, Partitioner: t.Partitioner.flow(), Topic: topic,
		Place: sinkPartitioner[K, V](t.custom), Window: serde.WindowBytes(t.Key), Schemas: operator.SchemaHeadersOf(t.Key, t.Value),
	}
	return sink.Push, nil
}

// Route writes each record to a topic chosen at run time: the given function receives the record and returns its
// destination. The topics must exist; a record for a missing topic is handled by the stream's error policy.
func (s Stream[K, V]) Route[_ OnDemand](to func(Record[K, V]) Topic[K, V]) {
	n := s.h.top.graph.Add(graph.Sink, graph.OpRoute, "", s.h.at.node)
	n.WindowLost = false
	requireFuncs(s.h.top, n, to)
	attach(s.h.at, n, func(task *flow.Env) (flow.Push[K, V], error) {
		sinks := map[string]flow.Push[K, V]{}
		sinkFor := func(t Topic[K, V]) (flow.Push[K, V], error) {
			if push, ok := sinks[t.Name]; ok {
				return push, nil
			}
			err := errors.Join(t.untyped().check(), s.h.top.graph.Writable(t.Name), prepareRouted(t.untyped()))
			if err != nil {
				return nil, err
			}
			push, err := openSink(task, n, t)
			if err == nil {
				sinks[t.Name] = push
			}
			return push, err
		}
		topicFor := func(c *flow.Context, k K, v V) Topic[K, V] { return to(recordOf(c, k, v)) }
		return operator.Route(int32(n.ID), n.Policy, topicFor, sinkFor), nil
	})
}
