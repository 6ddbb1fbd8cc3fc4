package stream

import (
	"reflect"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/describe"
)

// typed is what has the types of a topic that is read.
type typed interface {
	types() (key, value reflect.Type)
}

func (*outlet[K, V]) types() (key, value reflect.Type) {
	return reflect.TypeFor[K](), reflect.TypeFor[V]()
}

func (GlobalTable[K, V]) types() (key, value reflect.Type) {
	return reflect.TypeFor[K](), reflect.TypeFor[V]()
}

// takes adds to a description which records its sources take.
func (top *Topology) takes(t *describe.Topology) {
	for i := range t.Topics {
		at := &t.Topics[i]
		from, ok := top.sources[at.Name]
		if !ok {
			if from, ok = top.globals[at.Name]; !ok {
				continue
			}
		}
		key, value := from.outlet.(typed).types()
		at.Takes = &describe.Takes{
			Key: describe.ShapeOf(key, at.Key), Value: describe.ShapeOf(value, at.Value), Partitioner: "murmur2",
		}
		switch {
		case from.node.Own != nil:
			at.Takes.Partitioner = "own"
		case from.node.Partitioner == flow.CRC32:
			at.Takes.Partitioner = "crc32"
		}
		if from.node.InnerKey {
			at.Takes.Window = from.window
		}
	}
}
