package task

import "github.com/weirstream/weir/internal/dataflow/flow"

// A Key is the key of a record that a task has read.
type Key struct {
	Topic string
	Key   []byte
}

// TakeKeys returns the source keys sampled since the previous call, for the co-partitioning check.
func (t *Task) TakeKeys() (keys []Key) {
	for _, in := range t.inputs {
		for _, key := range flow.KeysOf(t.Env, in.node).Take() {
			keys = append(keys, Key{in.Topic, key})
		}
	}
	return keys
}
