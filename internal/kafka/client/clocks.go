package client

// Whether a topic takes the time of a record is judged by the broker's clock, and before that by ours. No broker says what
// time it is. That the two disagree shows when a record is refused that the topic should take: from then on, records must
// be as much nearer to our clock.

// An untimely record was refused for its time.
type untimely struct {
	topic string
	ahead int64 // ms ahead of our clock; less than 0: behind it
}

// refusedFor notes the time of a refused record. Brokers refuse a whole batch, and what follows fails for it too: of the
// records of the topic that came first, the one is to blame that is farthest from the clock.
func (o *output) refusedFor(topic string, ahead int64) {
	for {
		u := o.untimely.Load()
		if u != nil && (u.topic != topic || distance(u.ahead) >= distance(ahead)) || o.untimely.CompareAndSwap(u, &untimely{topic, ahead}) {
			return
		}
	}
}

func distance(ms int64) int64 { return max(ms, -ms) }

// disagree narrows what all topics take, if only another clock can be why the record was refused.
func (c *Catalog) disagree(u untimely) bool {
	const more = 1000 // ms: the next must not fail for a little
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
	by := limit - distance(u.ahead) + more
	if by <= 0 || by > maxApart {
		return false // it is beyond the limit, or so near that no clock explains it
	}
	c.apart += by
	for name, t := range c.topics {
		narrower := *t // tasks look at the old one
		narrower.Narrow(by)
		c.topics[name] = &narrower
	}
	return true
}

// maxApart is how far clocks may be apart, ms. More is a broker that is to be mended.
const maxApart = 24 * 60 * 60 * 1000
