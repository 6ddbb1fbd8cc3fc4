package flow

// An Observer is notified of events that explain missing results. It is called on the task's goroutine.
type Observer interface {
	// Late reports that node dropped the current record as late.
	Late(c *Context, node int32)
	// Miss reports that the join at node found no table row for a record.
	Miss(node int32)
}

// Miss notes that the join at node found no table row for the current record.
func (c *Context) Miss(node int32) {
	c.Env.Misses[node]++
	if o := c.Env.Observer; o != nil {
		o.Miss(node)
	}
}
