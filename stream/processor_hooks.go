package stream

import (
	"strconv"

	"github.com/weirstream/weir/internal/data/callhooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

func init() {
	callhooks.WithStableOrigins = func(topology any, add func()) {
		top := topology.(*Topology)
		top.stableOrigins = true
		add()
		top.stableOrigins = false
	}
}

// stableOrigin replaces a position in a repartition topic with 60 bits of the record's identity, if it carries one.
func stableOrigin(c *flow.Context, o Origin) Origin {
	if identity := c.CarriedIdentity(); identity != "" {
		o.Partition = 0
		o.Offset, _ = strconv.ParseInt(identity[:15], 16, 64)
	}
	return o
}

// CarriedIdentity implements callhooks.Call.
func (c *processorCall) CarriedIdentity() string { return c.Context.CarriedIdentity() }

// Placement implements callhooks.Call.
func (c *processorCall) Placement(topic, key string) (ofKey, ofTask int32, err error) {
	task := c.Context.Env
	t, err := task.Out.Topic(topic)
	if err != nil {
		return 0, 0, err
	}
	return flow.Murmur2.Place(flow.View(key), t.Partitions), task.Partition, nil
}

// SkipsWindow implements callhooks.Call.
func (c *processorCall) SkipsWindow(ms int64) bool {
	start, ok := c.Context.Env.Starts[c.node.ID]
	if !ok || ms >= start.Input {
		return false
	}
	c.SendSideOutput(dropper(int32(c.node.ID), c.node.Policy, flow.Partial, nil))
	return true
}
