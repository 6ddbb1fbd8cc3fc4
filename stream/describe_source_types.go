package stream

import (
	"reflect"

	"github.com/weirstream/weir/internal/job/describe"
)

// typedSource exposes the key and value types of a source.
type typedSource interface {
	types() (key, value reflect.Type)
}

func (*outlet[K, V]) types() (key, value reflect.Type) {
	return reflect.TypeFor[K](), reflect.TypeFor[V]()
}

func (GlobalTable[K, V]) types() (key, value reflect.Type) {
	return reflect.TypeFor[K](), reflect.TypeFor[V]()
}

// describeSourceTypes adds the record types and the partitioner of each source topic to t, and the declared columns of all topics.
func (top *Topology) describeSourceTypes(t *describe.Topology) {
	for i := range t.Topics {
		topic := &t.Topics[i]
		if topic.Columns = describe.ColumnsOf(top.sinkValues[topic.Name]); topic.Columns != nil && !topic.Is(describe.Source) {
			topic.Value = "json"
		}
		from, ok := top.sources[topic.Name]
		if !ok {
			if from, ok = top.globals[topic.Name]; !ok {
				continue
			}
		}
		key, value := from.outlet.(typedSource).types()
		topic.Takes = &describe.InputFormat{
			Key: describe.ShapeOf(key, topic.Key), Value: describe.ShapeOf(value, topic.Value),
		}
		first := top.tableDecls[from.node]
		if all := top.streams[topic.Name]; len(all) > 0 {
			first = all[0]
		}
		if first != nil {
			topic.Takes.Columns = describe.ColumnsOf(first.value)
		}
		if columns := topic.Takes.Columns; columns != nil {
			topic.Value, topic.Takes.Value = "json", columns.Shape
		}
		if topic.Takes.Partitioner = from.node.Partitioner.Hash(); from.node.CustomPartitioner != nil {
			topic.Takes.Partitioner = "own"
		}
		if from.node.InnerKey {
			topic.Takes.Window = from.window
		}
	}
}
