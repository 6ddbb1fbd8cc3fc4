package client

import (
	"math/rand/v2"
	"time"
)

// How long the client waits before it sends a request again. Brokers refuse the first records of a transaction while they still end
// the last one (CONCURRENT_TRANSACTIONS): with replicas that is the rule, and takes some milliseconds. What the client waits unless
// told otherwise, 250 ms at first and up to 5 s, would make commits that slow.
const (
	retryFirst = 10 * time.Millisecond
	retryMost  = time.Second
	retries    = 100 // as much patience in all as the client has by itself
)

func backoff(fails int) time.Duration {
	d := min(retryFirst<<min(max(fails-1, 0), 10), retryMost)
	return d*3/4 + rand.N(d/2)
}
