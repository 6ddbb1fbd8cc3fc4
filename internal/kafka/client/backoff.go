package client

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Retry backoff for requests. Brokers reject the first records of a transaction with CONCURRENT_TRANSACTIONS while the
// previous one completes, which is routine with replication and takes a few milliseconds. franz-go's default backoff of
// 250 ms to 5 s would add that much to each commit.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	retries    = 100 // about the same total retry time as franz-go's defaults
)

func backoff(fails int) time.Duration {
	d := sleep.Doubled(minBackoff, fails-1, maxBackoff)
	return d*3/4 + rand.N(d/2)
}

// WithTxnRetries returns opts after the retry defaults of a transactional producer other than a worker's.
func WithTxnRetries(opts ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.RetryBackoffFn(backoff), kgo.RequestRetries(retries)}, opts...)
}
