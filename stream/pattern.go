package stream

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// A TopicPattern stands for all topics whose names match a regular expression, and says how their keys and values are
// encoded. It is a value; its methods return changed copies.
type TopicPattern[K, V any] struct {
	text string
	like Topic[K, V] // each of them, but for its name
}

// NewTopicPattern returns the pattern of topics that pattern matches, as "orders\\..*": whole names, in Go's syntax
// (package regexp). Internal topics never match: those whose names begin with "__" or end in "-changelog", "-repartition" or
// "-weir-inventory".
func NewTopicPattern[K, V any](pattern string, key serde.Serde[K], value serde.Serde[V]) TopicPattern[K, V] {
	return TopicPattern[K, V]{pattern, NewTopic("", key, value)}
}

// Timestamps is Topic.Timestamps for each of the topics.
func (p TopicPattern[K, V]) Timestamps(f func(V) time.Time) TopicPattern[K, V] {
	p.like = p.like.Timestamps(f)
	return p
}

// PlacedBy says how the writers of all the topics place keys; Murmur2 unless set.
func (p TopicPattern[K, V]) PlacedBy(by Partitioner) TopicPattern[K, V] {
	p.like.Partitioner = by
	return p
}

// Topic returns the topic called name as the pattern describes it.
func (p TopicPattern[K, V]) Topic(name string) Topic[K, V] {
	t := p.like
	t.Name = name
	return t
}

// StreamPattern reads all topics that match p as one stream, also those that are made while the app runs. Record.Origin says
// which of them a record is from. The options hold for each topic.
//
// A topic that is deleted is left, and one that gets more partitions is read with those. Where state follows the stream
// directly, a topic whose number of partitions is another than that of the state is refused, which the log says, and the app
// goes on with the others.
func (top *Topology) StreamPattern[K, V any](p TopicPattern[K, V], opts ...SourceOption) Stream[K, V] {
	var o sourceSettings
	for _, opt := range opts {
		opt(&o)
	}
	n := top.graph.Add(graph.Source, "pattern", p.text)
	n.Partitioner, n.Policy = p.like.Partitioner.flow(), o.policy
	n.InnerKey = n.Partitioner.IsInner()
	n.Key, n.Value = serde.Describe(p.like.Key), serde.Describe(p.like.Value)
	n.Check = func(*graph.Node) error { return checkPattern(p, o) }
	out := &outlet[K, V]{node: n}
	pattern, err := graph.NewPattern(p.text)
	if err != nil {
		top.graph.Fail(n, err)
	} else {
		n.Pattern = pattern
		pattern.Open = func(n *graph.Node) *graph.Reader { return readerOf(top, n, p.Topic(n.Topic), o, out) }
	}
	n.Reader = readerOf(top, n, p.like, o, out)
	return Stream[K, V]{handle[K, V]{top: top, at: out}}
}

func checkPattern[K, V any](p TopicPattern[K, V], o sourceSettings) error {
	if p.like.Key == nil || p.like.Value == nil {
		return errors.New("the pattern has no serde for keys or for values: make it with NewTopicPattern")
	}
	if serde.PreparerOf(p.like.Key) != nil || serde.PreparerOf(p.like.Value) != nil {
		return fmt.Errorf("%s and %s have to be readied for each topic before the app starts, and those that match are not known then: "+
			"read the topics by their names", serde.Describe(p.like.Key), serde.Describe(p.like.Value))
	}
	return checkTopic(p.Topic(p.text), o)
}
