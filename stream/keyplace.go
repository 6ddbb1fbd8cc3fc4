package stream

import (
	"fmt"
	"sync"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

// placesKeys returns what finds the partition of a row's key: where the writers of the topic that the source n reads have put its
// records. The key is encoded as state has it, which the topic need not do. A nil serde stands for that of state.
func placesKeys[K any](top *Topology, n *graph.Node, topic serde.Serde[K]) func(key []byte, partitions int32) (int32, error) {
	isSame := sync.OnceValue(func() bool { return topic == nil || sameBytes(top, topic) })
	return func(key []byte, partitions int32) (at int32, err error) {
		if n.Own == nil && isSame() {
			own, _ := serdeOf[K](top)
			return n.Partitioner.Place(n.Partitioner.Part(key, serde.WindowBytes(own)), partitions), nil
		}
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("the partitioner of topic %s: %w", n.Topic, flow.Recovered(r))
			}
		}()
		own, err := serdeOf[K](top)
		if err != nil {
			return 0, err
		}
		k, err := own.Decode(key)
		if err != nil {
			return 0, fmt.Errorf("cannot decode it: %w", err)
		}
		if n.Own != nil {
			at := n.Own.By.(func(K, int) int)(k, int(partitions)) // Build refuses others in front of a store
			if at < 0 || at >= int(partitions) {
				return 0, fmt.Errorf("the partitioner of topic %s places it on partition %d of %d", n.Topic, at, partitions)
			}
			return int32(at), nil
		}
		written, err := topic.Append(nil, k)
		if err != nil {
			return 0, fmt.Errorf("cannot encode it as topic %s does: %w", n.Topic, err)
		}
		return n.Partitioner.Place(n.Partitioner.Part(written, serde.WindowBytes(topic)), partitions), nil
	}
}
