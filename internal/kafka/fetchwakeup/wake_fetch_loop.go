// Package fetchwakeup works around a lost wakeup in franz-go that can stall fetching.
package fetchwakeup

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Opt returns a client option that wakes the fetch loops every second.
//
// A seek or leader change starts a new consumer session. franz-go 1.22 loses the new session's wakeup if a fetch
// goroutine has just loaded the old session. Under load, all partitions of a broker can then stall forever.
// franz-go.patch, under docs/, fixes this in franz-go itself.
func Opt() kgo.Opt { return kgo.WithHooks(hook{}) }

type hook struct{}

// interval bounds how long a lost wakeup can stall fetching.
const interval = time.Second

// OnNewClient implements kgo.HookNewClient.
func (hook) OnNewClient(cl *kgo.Client) { go wakeLoop(cl.Context(), cl) }

// wakeLoop wakes the client until it is closed. Resuming an empty set of partitions wakes all fetch loops.
func wakeLoop(ctx context.Context, cl interface {
	ResumeFetchPartitions(map[string][]int32)
}) {
	for sleep.For(ctx, interval) == nil {
		cl.ResumeFetchPartitions(nil)
	}
}

var _ kgo.HookNewClient = hook{}
