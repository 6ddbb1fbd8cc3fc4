package client

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// minOutage is the time without any response that counts as an outage. It is two heartbeat intervals. Heartbeats continue during a slow
	// commit or user function, which is why the time between polls is no substitute.
	minOutage = 2 * time.Second
	// recoveryTime is for how long after an outage no other begins. Ordered tasks need several round trips to continue after one, so on a
	// network that is always that slow, they would otherwise never do so.
	recoveryTime = 30 * time.Second
)

// outages is a client hook that notices when the network or the process has stood still. It is safe for concurrent use.
type outages struct {
	mu                  sync.Mutex
	lastResponse, ended time.Time
}

// OnBrokerRead implements kgo.HookBrokerRead. It runs before a poll can return the records of the response.
func (o *outages) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if kmsg.Key(key) == kmsg.Heartbeat || !o.lastResponse.IsZero() { // a client that joins its group is silent for a while
		o.ended, o.lastResponse = o.last(), time.Now()
	}
}

// last requires o.mu.
func (o *outages) last() time.Time {
	if time.Since(o.lastResponse) >= minOutage && o.lastResponse.Sub(o.ended) >= recoveryTime { // both are zero at first
		return time.Now()
	}
	return o.ended
}

// LastOutage returns the latest time at which no broker had responded for a while. It is zero if that has never happened.
func (c *Client) LastOutage() time.Time {
	c.outages.mu.Lock()
	defer c.outages.mu.Unlock()
	return c.outages.last()
}

// IsCutOff reports whether no broker has responded for a while.
func (c *Client) IsCutOff() bool {
	c.outages.mu.Lock()
	defer c.outages.mu.Unlock()
	return !c.outages.lastResponse.IsZero() && time.Since(c.outages.lastResponse) >= minOutage
}
