package stream

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
)

// partitionLocator returns a function that maps a state store key to its partition in the topic that source n reads.
// The key is re-encoded if the topic's key serde differs from the store's. A nil topic serde means that they are the
// same. It also sets n.Rows.PlaceRecord.
func (top *Topology) partitionLocator(n *graph.Node, t *goType, topic any) func(key []byte, partitions int32) (int32, error) {
	isSame := sync.OnceValue(func() bool { return topic == nil || top.matchesStateEncoding(t, topic) })
	stored := sync.OnceValues(top.keySerde(t).get)
	place := func(s any, key []byte, partitions int32) (partition int32, err error) {
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("partitioner of topic %s failed: %w", n.Topic, flow.Recovered(r))
			}
		}()
		k, err := t.decode(s, key)
		if err != nil {
			return 0, fmt.Errorf("cannot decode the key: %w", err)
		}
		if n.CustomPartitioner != nil {
			partition := callPartitioner(n.CustomPartitioner.By, k, int(partitions)) // Build rejects record partitioners upstream of a store
			if partition < 0 || partition >= int(partitions) {
				return 0, fmt.Errorf("partitioner of topic %s returned partition %d, but the topic has %d partitions", n.Topic, partition, partitions)
			}
			return int32(partition), nil
		}
		written, err := t.encode(topic, k)
		if err != nil {
			return 0, fmt.Errorf("cannot encode the key with the serde of topic %s: %w", n.Topic, err)
		}
		return n.Partitioner.Place(n.Partitioner.Part(written, serde.WindowBytes(topic)), partitions), nil
	}
	n.Rows.PlaceRecord = func(r *kgo.Record, partitions int32) (int32, error) {
		if n.CustomPartitioner == nil {
			return n.Partitioner.Place(n.Partitioner.Part(r.Key, serde.WindowBytes(topic)), partitions), nil
		}
		return place(topic, operator.SchemaHeadersOf(topic, nil).Key(r), partitions)
	}
	return func(key []byte, partitions int32) (int32, error) {
		if n.OneTask && partitions == 1 { // a store can have keys of another type there
			return 0, nil
		}
		stateSerde, err := stored()
		if n.CustomPartitioner == nil && isSame() {
			return n.Partitioner.Place(n.Partitioner.Part(key, serde.WindowBytes(stateSerde)), partitions), nil
		}
		if err != nil {
			return 0, err
		}
		return place(stateSerde, key, partitions)
	}
}

// callPartitioner calls a func(K, int) int.
func callPartitioner(f, key any, partitions int) int {
	k := reflect.ValueOf(key)
	if key == nil {
		k = reflect.Zero(reflect.TypeOf(f).In(0))
	}
	return int(reflect.ValueOf(f).Call([]reflect.Value{k, reflect.ValueOf(partitions)})[0].Int())
}
