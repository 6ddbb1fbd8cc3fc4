// Package fetchwakeup keeps clients that read for long from oversleeping.
package fetchwakeup

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Opt has a client look each second whether there is something to fetch.
//
// By itself a client looks when something has changed, as a position that was set or a partition with another leader. Each such
// change ends a session of its consumer and begins another. franz-go 1.22 loses what the new one tells a goroutine that has just
// taken the old one and not yet said so: on a machine under load, all partitions of a broker are then never fetched again.
// docs/performance/franz-go.patch mends it there.
func Opt() kgo.Opt { return kgo.WithHooks(hook{}) }

type hook struct{}

// every is how long a client may oversleep.
const every = time.Second

// OnNewClient implements kgo.HookNewClient.
func (hook) OnNewClient(cl *kgo.Client) { go keep(cl.Context(), cl) }

// keep wakes a client until ctx ends, which is when it is closed. To resume nothing wakes all that fetches.
func keep(ctx context.Context, cl interface {
	ResumeFetchPartitions(map[string][]int32)
}) {
	for sleep.For(ctx, every) == nil {
		cl.ResumeFetchPartitions(nil)
	}
}

var _ kgo.HookNewClient = hook{}
