package upgrade

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// deployedShop returns a broker on which the first version of the shop has processed an order of 5.
func deployedShop(t *testing.T) (*kfake.Cluster, []string) {
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, orders.Name, 1, nil)
	kafkatest.CreateTopic(t, addrs, sums.Name, 1, nil)
	produce(t, addrs, []*kgo.Record{amount("orders", 5, 1)})
	_, err := run(t, addrs, first().topology(), t.TempDir())
	require.NoError(t, err)
	return cluster, addrs
}

// The task that rejects a renamed repartition topic is slow to open. The upstream task must not consume input meanwhile.
func TestRollbackAfterRejectedRenameLosesNoInput(t *testing.T) {
	t.Parallel()
	cluster, addrs := deployedShop(t)
	produce(t, addrs, []*kgo.Record{amount("orders", 11, 181)})
	var unavailableUntil time.Time
	cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "shop-renamed-repartition", Err: kerr.OffsetNotAvailable, Count: -1,
		When: func(r kmsg.Request) bool {
			const logStart = -2
			for _, topic := range r.(*kmsg.ListOffsetsRequest).Topics {
				if topic.Topic != "shop-renamed-repartition" || topic.Partitions[0].Timestamp != logStart {
					continue
				}
				if unavailableUntil.IsZero() {
					unavailableUntil = time.Now().Add(3 * time.Second)
				}
				return time.Now().Before(unavailableUntil)
			}
			return false
		},
	})
	renamed := first()
	renamed.group = "renamed"
	_, err := run(t, addrs, renamed.topology(), t.TempDir())
	require.ErrorContains(t, err, "watermark of the stateful operator that reads topic")
	_, err = run(t, addrs, first().topology(), t.TempDir())
	require.NoError(t, err)
	require.Equal(t, "16", last(t, addrs)["ann"])
}

// Only the instance that records an unused changelog in the inventory warns of it, so it must warn even if it is stopping.
func TestUnusedChangelogWarningSurvivesShutdown(t *testing.T) {
	t.Parallel()
	cluster, addrs := deployedShop(t)
	ctx, shutdown := context.WithTimeout(t.Context(), time.Minute)
	defer shutdown()
	log, topic := &apptest.Log{}, cluster.TopicInfo(inventory.TopicOf("shop"))
	cluster.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if r.(*kmsg.ProduceRequest).Topics[0].TopicID == topic.TopicID && strings.Contains(log.String(), "msg=running") {
			shutdown()
			cluster.SleepControl(func() {
				stopping := func() bool { return strings.Contains(log.String(), "worker shutdown is still waiting") }
				assert.Eventually(t, stopping, time.Minute, time.Millisecond)
			})
		}
		return nil, nil, false
	})
	renamed := first()
	renamed.store, renamed.drops = "renamed", []string{"amounts"}
	cfg := stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, Logger: log.Logger()}
	hooks.Override(&cfg, hooks.Replacements{StuckAfter: 100 * time.Millisecond})
	app, err := renamed.topology().Build(cfg)
	require.NoError(t, err)
	require.NoError(t, app.Run(ctx))
	require.ErrorIs(t, ctx.Err(), context.Canceled)
	require.Contains(t, log.String(), "[shop-amounts-changelog]")
}
