package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/runtime/hooks"
)

// PartitionBy places the records of a repartition topic by a function of their keys.
// It returns one of the partitions from 0 to partitions-1, the same for the same key
// each time: state is kept where a key's records are. Topics that meet, as in a join,
// must be placed by the functions of one name; Build refuses others. A record without
// a key stays with the task that writes it.
func PartitionBy[K any](name string, f func(key K, partitions int) int) TopicOption {
	return func(s *topicSettings) { s.own = &graph.Placing{Name: name, By: f} }
}

// PartitionByRecord is PartitionBy with sight of the record, which may be a tombstone.
// Equal keys can then be on several partitions, so Build refuses what keeps state by
// key behind it, up to the next Repartition or GroupBy.
func PartitionByRecord[K, V any](f func(r Record[K, V], partitions int) int) TopicOption {
	return func(s *topicSettings) { s.own = &graph.Placing{Scatters: true, By: f} }
}

// PartitionBy says that all writers of the topic place keys by f, instead of by
// Partitioner: To and Route do so. What is read from the topic can meet only what is
// placed by the function of that name. See the option PartitionBy.
func (t Topic[K, V]) PartitionBy(name string, f func(key K, partitions int) int) Topic[K, V] {
	t.own = &graph.Placing{Name: name, By: f}
	return t
}

// PartitionByRecord is PartitionBy with sight of the record. Equal keys can then be on
// several partitions. See the option PartitionByRecord.
func (t Topic[K, V]) PartitionByRecord(f func(r Record[K, V], partitions int) int) Topic[K, V] {
	t.own = &graph.Placing{Scatters: true, By: f}
	return t
}

func (t Topic[K, V]) placing() *graph.Placing { return t.own }

func init() {
	hooks.PlacingOf = func(topic any) *graph.Placing { return topic.(interface{ placing() *graph.Placing }).placing() }
}

// checkPlacing finds mistakes in a partitioner for records of these types.
func checkPlacing[K, V any](p *graph.Placing) error {
	if p == nil {
		return nil
	}
	isNil, want := false, ""
	if p.Scatters {
		f, ok := p.By.(func(Record[K, V], int) int)
		isNil, want = ok && f == nil, fmt.Sprintf("%T", f)
	} else {
		f, ok := p.By.(func(K, int) int)
		isNil, want = ok && f == nil, fmt.Sprintf("%T", f)
		if err := graph.ValidName(p.Name); err != nil {
			return fmt.Errorf("the partitioner: %w", err)
		}
	}
	switch is := fmt.Sprintf("%T", p.By); {
	case isNil:
		return errNilFunction
	case is != want:
		return fmt.Errorf("the partitioner is a %s, and must be a %s", is, want)
	}
	return nil
}

// placer is the function of a sink that places records, nil if keys are placed as
// usual.
func placer[K, V any](p *graph.Placing) operator.Placer[K, V] {
	switch {
	case p == nil:
		return nil
	case p.Scatters:
		f := p.By.(func(Record[K, V], int) int)
		return func(c *flow.Context, k K, v V, n int) int { return f(recordOf(c, k, v), n) }
	}
	f := p.By.(func(K, int) int)
	return func(c *flow.Context, k K, _ V, n int) int {
		if c.NullKey {
			return int(c.Task.Partition) % n
		}
		return f(k, n)
	}
}

var errKeyChanged = errors.New("the key was changed by SelectKey, so equal keys may be on different partitions: " +
	"put Repartition or GroupBy in between, which name the topic that brings them together")

// keysTogether returns an error if equal keys may be on different partitions where
// their records come to n.
func keysTogether(n *graph.Node) error {
	if n.KeyChanged {
		return errKeyChanged
	}
	return keysGathered(n)
}

// keysGathered is keysTogether for what no SelectKey is in front of.
func keysGathered(n *graph.Node) error {
	from := n.Scattered()
	if from != nil && from.AnyKey {
		return fmt.Errorf("the schedules of processor %s (%s) may emit under keys that belong to other partitions: put Repartition or GroupBy "+
			"in between", from.Name, from.Where)
	}
	if from != nil {
		return fmt.Errorf("topic %s is placed by a function of whole records (PartitionByRecord, %s), so equal keys may be on different "+
			"partitions: let PartitionBy place them by their keys, or put Repartition or GroupBy in between", from.Topic, from.Where)
	}
	return nil
}
