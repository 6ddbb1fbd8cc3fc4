package faults

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// The Kubernetes manifest relies on this: its disruption budget lets a node drain evict only unready pods once one is down.
func TestInstanceIsUnreadyDuringOutage(t *testing.T) {
	tier.Integration(t, "waits for the session and transaction timeouts")
	t.Parallel()
	for name, records := range map[string]int{"idle": 0, "busy": 200} {
		t.Run(name, simulated(func(t *testing.T) {
			addrs := kafkatest.Fake(t).ListenAddrs()
			cluster(t, addrs, nil)
			cfg := configOf(addrs)
			cfg.SessionTimeout, cfg.TransactionTimeout = 6*time.Second, 3*time.Second
			i := start(t, &instance{cfg: cfg}, (*stream.App).Run)
			kafkatest.Eventually(t, waitTimeout, i.ready)
			fill(t, addrs, input(tier.Random(t), records))

			i.net.Break()
			began := time.Now()
			kafkatest.Eventually(t, waitTimeout, func() error {
				if i.ready() == nil {
					return errors.New("the instance is still ready")
				}
				return nil
			})
			t.Logf("unready after %v: %v", time.Since(began), i.ready())

			i.net.Mend()
			kafkatest.Eventually(t, waitTimeout, i.ready)
			require.NoError(t, i.stop())
		}))
	}
}
