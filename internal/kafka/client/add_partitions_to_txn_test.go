package client

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Regularly written partitions are added to the next transaction in one request. After commits and aborts alike, the
// tracked end offsets are correct and no transaction stays open.
func TestPartitionsAreAddedBeforehand(t *testing.T) {
	cluster := kafkatest.Fake(t, kfake.NumBrokers(3))
	var asked atomic.Int32
	cluster.ControlKey(int16(kmsg.AddPartitionsToTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		asked.Add(1)
		return nil, nil, false
	})
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "out", 6, nil)
	admin := kadm.NewClient(kafkatest.NewClient(t, addrs))
	c := connect(t, addrs, admin, func(map[string][]int32) {}, "in")
	out, err := c.cfg.Catalog.Topic("out")
	require.NoError(t, err)

	write := func(partitions ...int32) {
		for _, p := range partitions {
			c.Outputs().Send(out, p, []byte("key"), []byte("value"), 0, nil)
		}
	}
	commit := func(dropped ...int32) {
		require.NoError(t, c.Flush(t.Context()))
		require.NoError(t, c.End(t.Context()))
		for p, records := range kafkatest.ReadAll(t, addrs, "out", kgo.ReadUncommitted()) {
			want := int64(-1)
			if len(records) > 0 {
				want = records[len(records)-1].Offset + 1
			}
			if known := c.Outputs().End(out, int32(p)); known > want || !slices.Contains(dropped, int32(p)) {
				require.Equal(t, want, known, "the offset after the last record of partition %d", p)
			}
		}
	}
	for range steadyCommits {
		write(0, 1, 2, 3)
		commit()
	}
	require.Zero(t, asked.Load(), "no partition is written regularly yet")
	write(0, 1)
	commit()
	require.NotZero(t, asked.Load())

	for range 20 {
		write(0, 1, 4) // aborts land before, during and after AddPartitionsToTxn
		require.NoError(t, c.Abort(t.Context()))
	}
	kafkatest.Eventually(t, time.Minute, func() error {
		open, err := admin.ListTransactions(t.Context(), nil, []string{"Ongoing"})
		if err == nil && len(open) > 0 {
			err = fmt.Errorf("a transaction is open: %v", open)
		}
		return err
	})
	write(0, 5)
	commit(1, 4) // aborted records may have reached these partitions without being tracked
}

// connect returns a client that reads topics of one partition each.
func connect(t *testing.T, addrs []string, admin *kadm.Client, assigned func(map[string][]int32), topics ...string) *Client {
	return connectWith(t, addrs, admin, func(cfg *Config) { cfg.Assigned = assigned }, topics...)
}

func connectWith(t *testing.T, addrs []string, admin *kadm.Client, adjust func(*Config), topics ...string) *Client {
	catalog := NewCatalog(admin)
	require.NoError(t, catalog.Load(t.Context(), "in", "out"))
	balancer, err := assignor.New(assignor.Config{
		Instance: "one", Topology: []assignor.SubTopology{{Topics: topics, Partitions: 1}},
	})
	require.NoError(t, err)
	cfg := Config{
		Context: t.Context(), Common: []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(50 * time.Millisecond)},
		Group: "app", Instance: "one.0", Balancer: balancer, Topics: topics, Catalog: catalog, Transactional: true,
		Brokers:        capabilities(t, kafkatest.NewClient(t, addrs)),
		SessionTimeout: 10 * time.Second, TransactionTimeout: 30 * time.Second, FetchMaxBytes: 1 << 20, BufferBytes: 8 << 20,
		Assigned: func(map[string][]int32) {}, Blocked: func() {},
	}
	adjust(&cfg)
	c, err := New(cfg)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.NoError(t, c.Init(context.Background()))
	return c
}

// The addition is only an optimization, so the transaction commits as usual if it fails.
func TestPartitionsOfAnEarlyCommitAreAddedInOneRequest(t *testing.T) {
	for name, c := range map[string]struct {
		brokers    int
		idle       time.Duration
		partitions []int32
		rejected   bool
		want       []int32
	}{
		"several partitions":     {brokers: 3, idle: time.Second, partitions: []int32{1, 4, 1}, want: []int32{1, 4}},
		"soon after a commit":    {brokers: 3, partitions: []int32{2}, want: []int32{2}},
		"rejected":               {brokers: 3, partitions: []int32{1, 4}, rejected: true, want: []int32{1, 4}},
		"one partition, no wait": {brokers: 3, idle: time.Second, partitions: []int32{2}},
		"one broker":             {brokers: 1, partitions: []int32{1, 4}},
		"too many records":       {brokers: 3, partitions: slices.Repeat([]int32{1, 4}, maxEarlyRecords)},
	} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			cluster := kafkatest.Fake(t, kfake.NumBrokers(c.brokers), kfake.SeedTopics(6, "in", "out"))
			addrs := cluster.ListenAddrs()
			cl := connectWith(t, addrs, kadm.NewClient(kafkatest.NewClient(t, addrs)), func(cfg *Config) {
				cfg.Common = append(cfg.Common, kgo.Dialer(kafkatest.Dial))
			}, "in")
			out, err := cl.cfg.Catalog.Topic("out")
			require.NoError(t, err)
			commit := func(partitions ...int32) {
				for _, p := range partitions {
					cl.Outputs().Send(out, p, nil, []byte("value"), 0, nil)
				}
				require.NoError(t, cl.Flush(t.Context()))
				require.NoError(t, cl.End(t.Context()))
			}
			for range steadyCommits {
				commit(0)
			}
			require.NoError(t, sleep.For(t.Context(), c.idle))

			requests := make(chan []int32, 10)
			cluster.ControlKey(kmsg.AddPartitionsToTxn.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				requests <- req.(*kmsg.AddPartitionsToTxnRequest).Topics[0].Partitions
				return nil, nil, false
			})
			if c.rejected {
				cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.OperationNotAttempted})
			}
			cl.SetSendMode(SendForEarlyCommit)
			commit(c.partitions...)
			if c.want != nil {
				require.Len(t, requests, 1)
				require.Equal(t, c.want, <-requests)
			}
			require.Empty(t, requests)
			require.Len(t, slices.Concat(kafkatest.ReadAll(t, addrs, "out", kgo.ReadCommitted())...), steadyCommits+len(c.partitions))
		}))
	}
}
