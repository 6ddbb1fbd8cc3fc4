//weir:integration
package sarama

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

const (
	partitions = 7 // not a power of two, for which the sign of a hash would not matter
	patience   = time.Minute
)

// A cluster has a producer with Sarama's default partitioner.
type cluster struct {
	t        *testing.T
	addrs    []string
	producer sarama.SyncProducer
	stateDir string
	log      apptest.Log
}

func newCluster(t *testing.T, topics ...string) *cluster {
	c := &cluster{t: t, addrs: kafkatest.Fake(t, kfake.SeedTopics(partitions, topics...)).ListenAddrs(), stateDir: t.TempDir()}
	c.log.ShowOnFailure(t)
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	var err error
	c.producer, err = sarama.NewSyncProducer(c.addrs, config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.producer.Close()) })
	return c
}

// send returns the partition that Sarama has chosen. An empty value is a tombstone.
func (c *cluster) send(topic, key, value string) int32 {
	message := &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key)}
	if value != "" {
		message.Value = sarama.StringEncoder(value)
	}
	partition, _, err := c.producer.SendMessage(message)
	require.NoError(c.t, err)
	return partition
}

func (c *cluster) start(top *stream.Topology) (*stream.App, *apptest.Run) {
	app, err := top.Build(stream.Config{Brokers: c.addrs, StateDir: c.stateDir, Workers: 1, Logger: c.log.Logger()})
	require.NoError(c.t, err)
	return app, apptest.Start(c.t, app.Run)
}

// await waits until the latest values of a topic are as wanted, and returns the partition of each key.
func (c *cluster) await(run *apptest.Run, topic string, want map[string]string) map[string]int32 {
	placed := map[string]int32{}
	kafkatest.Eventually(c.t, patience, func() error {
		require.NoError(c.t, context.Cause(run.Running))
		got := map[string]string{}
		for _, records := range kafkatest.ReadAll(c.t, c.addrs, topic, kgo.ReadCommitted()) {
			for _, r := range records {
				if got[string(r.Key)], placed[string(r.Key)] = string(r.Value), r.Partition; r.Value == nil {
					delete(got, string(r.Key))
				}
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("%s has %v, want %v", topic, got, want)
		}
		return nil
	})
	return placed
}

func TestJoinFindsTheRowsThatSaramaHasPlaced(t *testing.T) {
	c := newCluster(t, "customers", "orders", "out")
	want, placed := map[string]string{}, map[string]int32{}
	for n := range 200 {
		customer := fmt.Sprint("customer ü", n)
		want[customer], placed[customer] = fmt.Sprint("name ", n), c.send("customers", customer, fmt.Sprint("name ", n))
	}
	for customer := range want {
		c.send("orders", "order of "+customer, customer)
	}

	topic := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String).PlacedBy(stream.FNV1a)
	}
	top := stream.New("orders")
	top.Stream(topic("orders")).SelectKey(stream.Identity).Repartition("by-customer", stream.PlacedBy(stream.FNV1a)).
		JoinTable(top.Table(topic("customers")), func(_, name string) string { return name }).To(topic("out"))
	_, run := c.start(top)
	require.Equal(t, placed, c.await(run, "out", want), "Weir writes each key where Sarama does")
	require.NotContains(t, c.log.String(), "co-partitioned")
}

// The topics and offsets are those of a goka group that was stopped with lag, and with a message in its loop topic.
func TestTakingOverAGroupTable(t *testing.T) {
	c := newCluster(t, transfers.Name, loop.Name, groupTable.Name, balances.Name)
	admin := kadm.NewClient(kafkatest.NewClient(t, c.addrs))
	c.send(transfers.Name, "ann", `{"To": "bob", "Cents": 30}`)
	processed, err := admin.ListEndOffsets(t.Context(), transfers.Name, loop.Name)
	require.NoError(t, err)
	c.send(loop.Name, "bob", `{"To": "bob", "Cents": 30}`)
	c.send(transfers.Name, "eve", "")
	c.send(transfers.Name, "bob", `{"To": "cat", "Cents": 5}`)
	for _, row := range [][2]string{{"ann", "100"}, {"bob", "10"}, {"cat", "1000"}, {"ann", "70"}, {"cat", ""}, {"dan", "7"}} {
		c.send(groupTable.Name, row[0], row[1])
	}

	_, loading := c.start(loadingTopology())
	c.await(loading, balances.Name, map[string]string{"ann": "70", "bob": "10", "dan": "7"})
	loading.Stop()
	// Kafka accepts offsets from outside only once the stopped instance has left its group.
	kafkatest.Eventually(t, patience, func() error { return admin.CommitAllOffsets(t.Context(), "weir-wallets", processed.Offsets()) })

	app, run := c.start(topology())
	want := map[string]string{"ann": "70", "bob": "35", "cat": "5", "dan": "7"}
	c.await(run, balances.Name, want)
	for owner := range want {
		balance, ok, err := app.KeptValue[string, int64]("wallets", "balance").Get(t.Context(), owner)
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, want[owner], strconv.FormatInt(balance, 10))
	}
}

func TestJoinWithAnotherPartitionerNamesBoth(t *testing.T) {
	c := newCluster(t, "orders", balances.Name, "out")
	top, first := stream.New("orders"), func(a string, _ int64) string { return a }
	top.Stream(stream.NewTopic("orders", serde.String, serde.String)).SelectKey(stream.Identity).Repartition("by").
		JoinTable(top.Table(balances), first).To(stream.NewTopic("out", serde.String, serde.String))
	app, err := top.Build(stream.Config{Brokers: c.addrs, StateDir: c.stateDir, Logger: c.log.Logger()})
	require.NoError(t, err)
	err = app.Run(t.Context())
	require.ErrorContains(t, err, "balances has 7 and fnv1a, orders-by-repartition has 7 and murmur2")
	require.ErrorContains(t, err, "stream.PlacedBy", "TestJoinFindsTheRowsThatSaramaHasPlaced applies that remedy")
}
