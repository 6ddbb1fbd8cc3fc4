package stream

import (
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// partitionLocator returns a function that maps a state store key to its partition in the topic that source n reads.
// The key is re-encoded if the topic's key serde differs from the store's. A nil topic serde means that they are the
// same.
func partitionLocator[K any](top *Topology, n *graph.Node, topic serde.Serde[K]) func(key []byte, partitions int32) (int32, error) {
	isSame := sync.OnceValue(func() bool { return topic == nil || matchesStateEncoding(top, topic) })
	return func(key []byte, partitions int32) (partition int32, err error) {
		if n.CustomPartitioner == nil && isSame() {
			stateSerde, _ := serdeOf[K](top)
			return n.Partitioner.Place(n.Partitioner.Part(key, serde.WindowBytes(stateSerde)), partitions), nil
		}
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("partitioner of topic %s failed: %w", n.Topic, flow.Recovered(r))
			}
		}()
		stateSerde, err := serdeOf[K](top)
		if err != nil {
			return 0, err
		}
		k, err := stateSerde.Decode(key)
		if err != nil {
			return 0, fmt.Errorf("cannot decode the key: %w", err)
		}
		if n.CustomPartitioner != nil {
			partition := n.CustomPartitioner.By.(func(K, int) int)(k, int(partitions)) // Build rejects record partitioners upstream of a store
			if partition < 0 || partition >= int(partitions) {
				return 0, fmt.Errorf("partitioner of topic %s returned partition %d, but the topic has %d partitions", n.Topic, partition, partitions)
			}
			return int32(partition), nil
		}
		written, err := topic.Append(nil, k)
		if err != nil {
			return 0, fmt.Errorf("cannot encode the key with the serde of topic %s: %w", n.Topic, err)
		}
		return n.Partitioner.Place(n.Partitioner.Part(written, serde.WindowBytes(topic)), partitions), nil
	}
}
