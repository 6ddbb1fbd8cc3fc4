package client

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// throttles is a client hook that records the longest delay that a broker has imposed to enforce a quota.
type throttles struct{ longest atomic.Int64 }

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (t *throttles) OnBrokerThrottle(_ kgo.BrokerMetadata, delay time.Duration, _ bool) {
	for {
		longest := t.longest.Load()
		if int64(delay) <= longest || t.longest.CompareAndSwap(longest, int64(delay)) {
			return
		}
	}
}

// TakeThrottle returns the longest quota delay since the previous call.
func (c *Client) TakeThrottle() time.Duration { return time.Duration(c.throttles.longest.Swap(0)) }
