package stream

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/watermark"
)

// A Topology is a description under construction. It is not safe for
// concurrent use.
type Topology struct {
	graph   *graph.Graph
	serdes  map[reflect.Type]any // by type of key or value: what Use chose
	sources map[string]source    // by topic
	tables  map[string]any       // by topic: *tableOutlets[K, V]
	globals map[string]source    // by topic
	sides   map[*graph.Node]any  // by the outlet of a processor: *sideOutlets[K]

	streams map[string][]*declaration    // by topic: its distinct declarations
	firsts  map[*graph.Node]*declaration // by table or global table: the declaration that created it

	windowKeys map[reflect.Type]func() (any, error) // serdes of the keys of ByWindow, where Use chose none
}

type source struct {
	outlet any // *outlet[K, V], or GlobalTable[K, V]
	node   *graph.Node
	window int // how many bytes at the end of keys say their window
}

// New starts an empty topology. Its name begins the names of its consumer
// group, internal topics and transactions, unless Config.ID is set.
func New(name string) *Topology {
	return &Topology{graph: graph.New(name), serdes: map[reflect.Type]any{}, sources: map[string]source{},
		tables: map[string]any{}, globals: map[string]source{}, sides: map[*graph.Node]any{},
		streams: map[string][]*declaration{}, firsts: map[*graph.Node]*declaration{},
		windowKeys: map[reflect.Type]func() (any, error){}}
}

// Stream reads t as a stream of facts.
//
// A topic may be declared several times, and is still consumed once. Each declaration
// uses its own serdes, Timestamps and options; options that it omits are those of the
// first. All must agree on key and value types, partitioner, From and idleness. They
// share one watermark per partition, which follows the slowest of them.
func (top *Topology) Stream[K, V any](t Topic[K, V], opts ...SourceOption) Stream[K, V] {
	if old, ok := top.sources[t.Name]; ok {
		if _, same := old.outlet.(*outlet[K, V]); !same {
			top.graph.Errorf("topic %s is read as other types at %s", t.Name, old.node.Where)
			return Stream[K, V]{handle[K, V]{top: top, at: &outlet[K, V]{node: old.node}}}
		}
		return Stream[K, V]{handle[K, V]{top: top, at: redeclare(top, t, opts)}}
	}
	d := declare(t, sourceSettings{}, opts)
	o := d.settings
	n := top.graph.Add(graph.Source, "source", t.Name)
	n.Topic, n.Partitioner, n.Own, n.Policy = t.Name, t.Partitioner.flow(), t.own, o.policy
	n.InnerKey = n.Partitioner.IsInner()
	n.Key, n.Value = serde.Describe(t.Key), serde.Describe(t.Value)
	n.Check = func(n *graph.Node) error { return checkTopic(t, o) }
	n.Prepare = preparation(t, false)
	out := &outlet[K, V]{node: n}
	n.Reader = readerOf(top, n, t, o, out)
	d.node, d.outlet, d.open = n, out, n.Reader.Open
	top.streams[t.Name] = []*declaration{d}
	top.sources[t.Name] = source{out, n, serde.WindowBytes(t.Key)}
	return Stream[K, V]{handle[K, V]{top: top, at: out}}
}

// readerOf is how the records of t come out of the node n, to what hangs on out.
func readerOf[K, V any](top *Topology, n *graph.Node, t Topic[K, V], o sourceSettings, out *outlet[K, V]) *graph.Reader {
	r := &graph.Reader{Strategy: o.watermarks, From: o.from, ID: o.id, Place: placesKeys(top, n, t.Key)}
	r.Open = func(task *flow.Task) (flow.Source, error) {
		next, err := out.build(task)
		if err != nil {
			return nil, err
		}
		raw := sameBytes(top, t.Key)
		key, value := reading(n, t.Key, t.Value, raw)
		if t.time != nil { // it looks at values
			value = t.Value
		}
		source := &operator.Source[K, V]{
			Node: int32(n.ID), Policy: n.Policy, Key: key, Value: value, Time: t.time,
			Strategy: o.watermarks, Raw: raw, Now: task.Now,
		}
		keys := flow.KeysOf(task, n.ID)
		if n.InnerKey {
			keys.Window = serde.WindowBytes(t.Key)
		}
		source.Next = flow.Sample(keys, next, func() { source.Next = next })
		return source, nil
	}
	return r
}

func checkTopic[K, V any](t Topic[K, V], o sourceSettings) error {
	switch {
	case t.Name == "":
		return fmt.Errorf("the topic has no name")
	case t.Key == nil || t.Value == nil:
		return fmt.Errorf("topic %s has no serde for its keys or for its values: make it with NewTopic", t.Name)
	}
	if t.own != nil && t.Partitioner != Murmur2 {
		return fmt.Errorf("topic %s has both a Partitioner and a function that places keys (PartitionBy): leave one out", t.Name)
	}
	return errors.Join(checkPlacing[K, V](t.own), o.watermarks.Validate(), checkPlaces(t.Partitioner.flow(), t.Key))
}

// Use encodes every T in state and internal topics with s instead of
// serde.Default. The choice hangs on the type alone, so that an operator put
// in later leaves existing state readable. Build refuses a serde.Preparer, as
// those of a schema registry: state must be readable without one.
func (top *Topology) Use[T any](s serde.Serde[T]) {
	t := reflect.TypeFor[T]()
	if _, ok := top.serdes[t]; ok {
		top.graph.Errorf("a serde for %v has been chosen before", t)
	}
	if serde.PreparerOf(s) != nil {
		top.graph.Errorf("%s is a serde for topics: state and internal topics must be readable without a schema registry; "+
			"leave Use out, or choose another serde for %v, as serde.MsgPack or serde.Protobuf", serde.Describe(s), t)
	}
	top.serdes[t] = s
}

// serdeOf is what state and internal topics encode a T with.
func serdeOf[T any](top *Topology) (serde.Serde[T], error) {
	if s, ok := top.serdes[reflect.TypeFor[T]()]; ok {
		return s.(serde.Serde[T]), nil
	}
	if s, ok := top.windowKeys[reflect.TypeFor[T]()]; ok {
		key, err := s()
		return key.(serde.Serde[T]), err
	}
	return serde.Default[T]()
}

// sameBytes reports whether keys that were encoded with s are what state would
// encode them to.
func sameBytes[K any](top *Topology, s serde.Serde[K]) bool {
	own, err := serdeOf[K](top)
	return err == nil && serde.Canonical(s) && serde.Canonical(own) && serde.Describe(s) == serde.Describe(own)
}

// A SourceOption configures a source.
type SourceOption func(*sourceSettings)

type sourceSettings struct {
	watermarks watermark.Strategy
	from       time.Time
	policy     *flow.Policy
	id         string // the header that holds each record's id
}

// Watermarks sets how a source derives event-time progress: Bounded(0) unless
// said.
func Watermarks(s watermark.Strategy) SourceOption {
	return func(o *sourceSettings) { o.watermarks = s }
}

// From starts at the first record not older than at, by the time of the Kafka
// record, when nothing was committed yet, instead of at the first of all.
func From(at time.Time) SourceOption { return func(o *sourceSettings) { o.from = at } }

// OnError sets the policy of a source and of what follows it, up to the next
// Stream.OnError.
func OnError(p ErrorPolicy) SourceOption {
	return func(o *sourceSettings) { o.policy = &p.p }
}
