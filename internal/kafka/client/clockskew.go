package client

// Sinks check timestamp limits against the local clock, and brokers check them against theirs. Brokers do not report
// their time, so clock skew shows only when a record that passed the local check is rejected. The local limits are then
// tightened.

// rejectedTimestamp describes a record rejected with INVALID_TIMESTAMP.
type rejectedTimestamp struct {
	topic string
	ahead int64 // timestamp minus local time, in ms
}

// recordRejectedTimestamp remembers the likely cause of a rejection. Brokers reject whole batches, and later batches
// fail too, so it keeps the timestamp farthest from the local clock in the first failing topic.
func (o *output) recordRejectedTimestamp(topic string, ahead int64) {
	for {
		u := o.badTimestamp.Load()
		if u != nil && (u.topic != topic || distance(u.ahead) >= distance(ahead)) ||
			o.badTimestamp.CompareAndSwap(u, &rejectedTimestamp{topic, ahead}) {
			return
		}
	}
}

func distance(ms int64) int64 { return max(ms, -ms) }

// adjustForSkew tightens the timestamp limits of all topics if clock skew explains the rejection, and reports whether
// it did.
func (c *Catalog) adjustForSkew(u rejectedTimestamp) bool {
	const margin = 1000 // in ms, so that similar records do not fail narrowly
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.topics[u.topic]
	if t == nil || !t.Timed {
		return false
	}
	limit := t.Ahead
	if u.ahead < 0 {
		limit = t.Behind
	}
	by := limit - distance(u.ahead) + margin
	if by <= 0 || by > maxClockSkew {
		return false // outside the limit anyway, or too far inside it for skew
	}
	c.clockSkew += by
	for name, t := range c.topics {
		narrower := *t // copy: tasks still read the old value
		narrower.Narrow(by)
		c.topics[name] = &narrower
	}
	return true
}

// maxClockSkew is the largest skew that is compensated, in ms.
const maxClockSkew = 24 * 60 * 60 * 1000
