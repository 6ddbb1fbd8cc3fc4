package brokers

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// The brokers have Kafka's defaults, and the job's own state directory is lost along with the leader of its changelog.
func TestStateSurvivesTheLossOfOneOfThreeBrokers(t *testing.T) {
	t.Parallel()
	c := kafkatest.StartCluster(t, 3, kafkatest.Set("default.replication.factor=1"), kafkatest.Set("min.insync.replicas=1"))
	admin := kadm.NewClient(kafkatest.NewClient(t, c.Addrs()))
	_, err := admin.CreateTopics(t.Context(), 1, 3, nil, "count-in", "count-out")
	require.NoError(t, err)
	kafkatest.CreateTopic(t, c.Addrs(), "by-default", 1, nil)
	write(t, c.Addrs(), "count-in", "k=a", "k=a", "k=b")
	newApp(t, c.Addrs(), t.TempDir()).runUntilEnd(t, counting())

	const changelog = "counting-counts-changelog"
	topics, err := admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, topics["by-default"].Partitions.NumReplicas())
	for _, name := range []string{changelog, "counting-by-value-repartition", "counting-weir-inventory"} {
		require.Equal(t, 3, topics[name].Partitions.NumReplicas(), name)
		require.Equal(t, "2", configOf(t, c.Addrs(), name, "min.insync.replicas"), name)
	}
	require.NoError(t, c.InSync(t.Context()))
	lost := topics[changelog].Partitions[0].Leader
	require.NoError(t, c.Nodes[lost-1].Kill9())

	write(t, c.Addrs(), "count-in", "k=a", "k=b")
	newApp(t, c.Addrs(), t.TempDir()).runUntilEnd(t, counting())
	require.Subset(t, read(t, c.Addrs(), "count-out"), []string{"a=a3", "b=b2"})
}

func configOf(t *testing.T, addrs []string, topic, key string) string {
	t.Helper()
	described, err := kadm.NewClient(kafkatest.NewClient(t, addrs)).DescribeTopicConfigs(t.Context(), topic)
	require.NoError(t, err)
	for _, c := range described[0].Configs {
		if c.Key == key {
			return c.MaybeValue()
		}
	}
	return ""
}

func TestDeadLetterTopicKeepsItsOwnRetention(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Shared(t).Addrs()
	kafkatest.CreateTopic(t, addrs, "kept-in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "kept-out", 1, nil)
	kafkatest.CreateTopic(t, addrs, "kept-for-a-week", 1, map[string]string{"retention.ms": "604800000"})
	top := stream.New("kept")
	top.Stream(text("kept-in")).OnError(stream.DeadLetter("kept-for-a-week")).To(text("kept-out"))
	newApp(t, addrs, "").runUntilEnd(t, top)

	kafkatest.AwaitChangesApplied(t, addrs)
	require.Equal(t, "604800000", configOf(t, addrs, "kept-for-a-week", "retention.ms"))
}

func TestStatelessJobRefusesLostOffsets(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Shared(t).Addrs()
	admin := kadm.NewClient(kafkatest.NewClient(t, addrs))
	kafkatest.CreateTopic(t, addrs, "payouts-in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "payouts-out", 1, nil)
	write(t, addrs, "payouts-in", "k=1", "k=2", "k=3")
	newApp(t, addrs, "").runUntilEnd(t, copying("payouts"))
	offsets, err := admin.FetchOffsets(t.Context(), "payouts")
	require.NoError(t, err)
	kafkatest.Eventually(t, time.Minute, func() error {
		_, err := admin.DeleteGroup(t.Context(), "payouts")
		return err
	})
	write(t, addrs, "payouts-in", "k=4")

	built, err := copying("payouts").Build(newApp(t, addrs, "").Config)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	require.ErrorContains(t, built.RunUntilEnd(ctx), "has committed offsets for that topic before")

	kafkatest.Eventually(t, time.Minute, func() error { return admin.CommitAllOffsets(t.Context(), "payouts", offsets.Offsets()) })
	newApp(t, addrs, "").runUntilEnd(t, copying("payouts"))
	require.Equal(t, []string{"k=1", "k=2", "k=3", "k=4"}, read(t, addrs, "payouts-out"))
}

// A pausableConn blocks its writes while pause is locked.
type pausableConn struct {
	net.Conn
	pause *sync.RWMutex
}

func (c pausableConn) Write(b []byte) (int, error) {
	c.pause.RLock()
	defer c.pause.RUnlock()
	return c.Conn.Write(b)
}

// The process is in its first run, so the inventory that it has read at startup knows of no offsets.
func TestPausedStatelessJobRefusesADeletedGroup(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Shared(t).Addrs()
	cl := kafkatest.NewClient(t, addrs)
	kafkatest.CreateTopic(t, addrs, "paused-in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "paused-out", 1, nil)
	write(t, addrs, "paused-in", "k=1", "k=2", "k=3")
	var pause sync.RWMutex
	a := newApp(t, addrs, "")
	a.Client = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return pausableConn{conn, &pause}, nil
	})}
	built, err := copying("paused").Build(a.Config)
	require.NoError(t, err)
	run := apptest.Start(t, built.Run)
	kafkatest.Eventually(t, time.Minute, func() error {
		inv, _, _, err := (&inventory.Log{Topic: inventory.TopicOf("paused"), Options: cl.Opts()}).Read(t.Context())
		if copied := read(t, addrs, "paused-out"); inv == nil || len(inv.Inputs) == 0 || len(copied) < 3 {
			return fmt.Errorf("the job has copied %v, or has not recorded its input: %v", copied, err)
		}
		return nil
	})

	func() {
		pause.Lock()
		defer pause.Unlock()
		kafkatest.Eventually(t, time.Minute, func() error { // until the session has expired
			_, err := kadm.NewClient(cl).DeleteGroup(t.Context(), "paused")
			return err
		})
	}()
	deadline := time.AfterFunc(2*time.Minute, run.Cancel)
	defer deadline.Stop()
	require.ErrorContains(t, run.Wait(), "has committed offsets for that topic before")
	require.Equal(t, []string{"k=1", "k=2", "k=3"}, read(t, addrs, "paused-out"))
}

// The first segment has had a recent record, which was deleted. The broker searches no other.
func TestFromFindsRecordsBehindDeletedOnes(t *testing.T) {
	t.Parallel()
	addrs, now := kafkatest.Shared(t).Addrs(), time.Now()
	const segmentBytes = 1 << 20
	kafkatest.CreateTopic(t, addrs, "cut-in", 1, map[string]string{"segment.bytes": fmt.Sprint(segmentBytes)})
	kafkatest.CreateTopic(t, addrs, "cut-out", 1, nil)
	producer := kafkatest.NewClient(t, addrs, kgo.DefaultProduceTopic("cut-in"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	halfSegment := []kgo.RecordHeader{{Key: "padding", Value: make([]byte, segmentBytes/2)}}
	for _, r := range []*kgo.Record{
		{Value: []byte("deleted"), Timestamp: now},
		{Value: []byte("old"), Timestamp: now.Add(-2 * time.Hour), Headers: halfSegment},
		{Value: []byte("recent"), Timestamp: now, Headers: halfSegment},
	} {
		require.NoError(t, producer.ProduceSync(t.Context(), r).FirstErr())
	}
	deleted := kadm.Offsets{}
	deleted.AddOffset("cut-in", 0, 1, -1)
	_, err := kadm.NewClient(producer).DeleteRecords(t.Context(), deleted)
	require.NoError(t, err)

	top := stream.New("cut")
	top.Stream(text("cut-in"), stream.From(now.Add(-time.Hour))).To(text("cut-out"))
	newApp(t, addrs, "").runUntilEnd(t, top)
	require.Equal(t, []string{"=recent"}, read(t, addrs, "cut-out"))
}
