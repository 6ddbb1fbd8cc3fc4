package stream

import (
	"reflect"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// shapeOf returns the shape of T in state stores and internal topics. It is zero if T has no serde, which Build reports.
func shapeOf[T any](top *Topology) shape.Shape {
	s, err := serdeOf[T](top)
	if err != nil {
		return shape.Shape{}
	}
	return shape.Of(reflect.TypeFor[T](), s)
}

// recordKey notes that part of the rows of n has keys of type K, so that the inventory can detect a change of its fields.
func recordKey[K any](top *Topology, n *graph.Node, part string) {
	n.RecordType(graph.StoredType{Part: part, Key: true, Shape: shapeOf[K](top)})
}

// recordValue is like recordKey for values of type V.
func recordValue[V any](top *Topology, n *graph.Node, part string) {
	n.RecordType(graph.StoredType{Part: part, Shape: shapeOf[V](top)})
}
