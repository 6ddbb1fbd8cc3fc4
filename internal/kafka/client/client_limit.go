package client

import "github.com/weirstream/weir/internal/dataflow/flow"

// ApplyClientLimit lowers the size limit of a topic that is not cached, as LimitTo does for cached ones.
func (c *Catalog) ApplyClientLimit(t *flow.Topic) { c.limit(t) }
