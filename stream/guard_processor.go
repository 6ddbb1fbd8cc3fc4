package stream

import (
	"github.com/weirstream/weir/internal/data/planhooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

func init() {
	planhooks.Guard = func(top any, name string) { top.(*Topology).graph.DeclareGuard(name) }
	planhooks.Upserts = func(top any, add func()) { top.(*Topology).graph.DeclareUpserts(add) }
	planhooks.KeepGeneratedNames = func(top any, inserted int) { top.(*Topology).graph.KeepGeneratedNames(inserted) }
}

// DropOlder implements callhooks.Call.
func (c *processorCall) DropOlder() {
	c.SendSideOutput(dropper(c.node, flow.Older, nil))
}

// KafkaTime implements callhooks.Call.
func (c *processorCall) KafkaTime() int64 {
	if c.Context.Source == nil {
		return c.Context.Time
	}
	return c.Context.Source.Timestamp.UnixMilli()
}
