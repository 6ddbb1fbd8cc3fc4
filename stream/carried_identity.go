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
