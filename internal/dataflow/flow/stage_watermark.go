package flow

// FiredAt returns the watermark up to which node's stage has fired. It equals c.Fired unless node is in an early stage;
// see graph.Sub.Stages.
func (c *Context) FiredAt(node int32) int64 {
	if early := c.Task.EarlyFired; early != nil && early[node] != nil {
		return *early[node]
	}
	return c.Fired
}
