package flow

// FiredAt is Fired for the operator at node, which may be in an early stage of its task.
func (c *Context) FiredAt(node int32) int64 {
	if early := c.Task.EarlyFired; early != nil && early[node] != nil {
		return *early[node]
	}
	return c.Fired
}
