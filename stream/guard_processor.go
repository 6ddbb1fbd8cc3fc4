package stream

import (
	"github.com/weirstream/weir/internal/data/planhooks"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

func init() {
	planhooks.Guard = func(top any, name string) { top.(*Topology).graph.DeclareGuard(name) }
	planhooks.KeepGeneratedNames = func(top any, inserted int) { top.(*Topology).graph.KeepGeneratedNames(inserted) }
}

// DropOlder implements callhooks.Call.
func (c *processorCall) DropOlder() {
	c.SendSideOutput(dropper(int32(c.node.ID), c.node.Policy, flow.Older, nil))
}
