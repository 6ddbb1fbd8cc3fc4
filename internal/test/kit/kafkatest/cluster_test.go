package kafkatest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// testCluster kills and restarts one of three nodes, then isolates another. The cluster must stay available and lose no
// acknowledged record.
func testCluster(t *testing.T) {
	c := StartCluster(t, 3, Severable())
	CreateTopic(t, c.Addrs(), "lives", 3, nil)
	n := 0
	requireAvailable := func() {
		t.Helper()
		for p := range int32(3) {
			Produce(t, c.Addrs(), &kgo.Record{Topic: "lives", Partition: p})
		}
		n++
		// An isolated node still acts as leader and reports a stale end offset.
		Eventually(t, helperTimeout, func() error {
			for p, records := range ReadAll(t, c.Addrs(), "lives", kgo.ReadCommitted()) {
				if len(records) != n {
					return fmt.Errorf("partition %d holds %d records, not %d", p, len(records), n)
				}
			}
			return nil
		})
	}
	inSync := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), helperTimeout)
		defer cancel()
		require.NoError(t, c.InSync(ctx))
	}
	inSync()
	require.NoError(t, c.Nodes[1].Kill9())
	requireAvailable()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.Error(t, c.InSync(ctx), "a node is missing")
	require.NoError(t, c.Nodes[1].Restart())
	inSync()

	healFirst, healSecond := c.Sever(3, 1), c.Sever(2, 3)
	requireAvailable()
	healFirst()
	healSecond()
	inSync()
	requireAvailable()

	client := NewClient(t, c.Addrs(), kgo.Dialer(Through(5)))
	answers := func(node int, within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		_, err := client.SeedBrokers()[node-1].Request(ctx, kmsg.NewPtrMetadataRequest()) // a node ID would need metadata from any node
		return err
	}
	require.NoError(t, answers(3, helperTimeout))
	heal := c.Sever(Client(5), 3)
	require.ErrorIs(t, answers(3, time.Second), context.DeadlineExceeded)
	require.NoError(t, answers(2, helperTimeout))
	heal()
	Eventually(t, helperTimeout, func() error { return answers(3, helperTimeout) })
}
