package stream

import "github.com/weirstream/weir/internal/dataflow/flow"

// Placement implements callhooks.Call.
func (c *processorCall) Placement(topic, key string) (ofKey, ofTask int32, err error) {
	task := c.Context.Env
	t, err := task.Out.Topic(topic)
	if err != nil {
		return 0, 0, err
	}
	return flow.Murmur2.Place(flow.View(key), t.Partitions), task.Partition, nil
}
