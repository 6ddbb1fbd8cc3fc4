package task

import "github.com/weirstream/weir/internal/dataflow/flow"

// A Key is the key of a record that a task has read.
type Key struct {
	Topic string
	Key   []byte
}

// TakeKeys returns keys of the first records of source topics, each once: they show
// whether topics that meet are partitioned alike.
func (t *Task) TakeKeys() (keys []Key) {
	for _, in := range t.inputs {
		for _, key := range flow.KeysOf(t.flow, in.node).Take() {
			keys = append(keys, Key{in.Topic, key})
		}
	}
	return keys
}
