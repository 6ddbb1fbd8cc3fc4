package flow

import "strconv"

// upgradeFailure completes the failure that the current record redrives, from the record's other headers.
func (c *Context) upgradeFailure(f *Failure) {
	if f.Format == 0 { // format 1 has no number, and is a FailureSite without Others
		c.inferEpoch(f)
	}
	if f.Partitions == 0 && f.Result == nil { // it has no Delivery, and the partition count stays unknown
		f.Partition, _ = c.originalPlace()
	}
}

// inferEpoch sets the fields that identify the original record, and the epoch in which it first failed.
func (c *Context) inferEpoch(f *Failure) {
	rec := c.Source
	_, f.Offset = c.originalPlace()
	f.Digest = Digest(rec.Key, rec.Value)
	firstSeen, _ := strconv.ParseInt(string(lastValue(rec, HeaderFirstSeen)), 10, 64)
	for _, e := range c.Env.History {
		if e.BeganMs < firstSeen {
			f.Epoch = e.ID
		}
	}
}
