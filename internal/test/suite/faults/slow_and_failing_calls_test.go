package faults

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

func TestTasksThatFailTogetherKeepTheirBackoff(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const records, outage = 40, time.Minute
		broker := backlog(t, 4, records, uniqueKey)
		var failures atomic.Int64
		recovers := time.Now().Add(outage)
		top := func() *stream.Topology {
			top := stream.New("away")
			top.Stream(asText("lines")).TryMap(func(line string) (string, error) {
				if time.Now().Before(recovers) {
					failures.Add(1)
					return "", stream.Temporary(errors.New("the service does not answer"))
				}
				return line, nil
			}).To(asText("done"))
			return top
		}
		cfg := configFor(broker.ListenAddrs(), "one")
		cfg.Workers = 1
		require.NoError(t, start(t, &instance{cfg: cfg, top: top}, (*stream.App).RunUntilEnd).wait())
		require.Less(t, failures.Load(), int64(4*outage/time.Second), "less than one call per task and second")
		r, ctx := reader(t, broker.ListenAddrs())
		got, _ := history(ctx, t, r, "done")
		require.Len(t, got, 4*records)
	})
}

func TestSlowFunctionWithinTheTransactionTimeoutStaysReady(t *testing.T) {
	simulate(t, func(t *testing.T) {
		broker := backlog(t, 1, 1, uniqueKey)
		called, release := make(chan struct{}), make(chan struct{})
		top := func() *stream.Topology {
			top := stream.New("slow")
			top.Stream(asText("lines")).Map(func(line string) string {
				close(called)
				<-release
				return line
			}).To(asText("done"))
			return top
		}
		cfg := configFor(broker.ListenAddrs(), "one")
		cfg.TransactionTimeout = 5 * time.Minute
		i := start(t, &instance{cfg: cfg, top: top}, (*stream.App).RunUntilEnd)
		<-called
		<-time.After(3 * time.Minute)
		whileSlow := i.ready()
		close(release)
		require.NoError(t, whileSlow)
		require.NoError(t, i.wait())
	})
}
