package steadyrate

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/disk"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	commitInterval = 100 * time.Millisecond
	every          = 5 * time.Millisecond // between the records of a steady load
	warmUp         = 400                  // orders
	measured       = 600
	tableDelay     = time.Millisecond // of responses from the broker with the prices
)

// requests counts a job's requests by API key.
type requests [kmsg.MaxKey + 1]atomic.Int64

func (r *requests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	r[key].Add(1)
}

func (r *requests) perCommit(key kmsg.Key) float64 {
	return float64(r[key].Load()) / float64(r[kmsg.EndTxn].Load())
}

// slowConn delays fetches only. franz-go holds a mutex during some other requests, which would stop simulated time.
type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	if len(b) > 6 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.Fetch {
		_ = sleep.For(context.Background(), tableDelay)
	}
	return c.Conn.Write(b)
}

// A load describes the input and the faults of a run.
type load struct {
	guarantee stream.Guarantee
	every     time.Duration        // between orders, and between prices
	fault     func(*kfake.Cluster) // if not nil, it is called when the measurement starts
}

// An outcome describes the measured orders.
type outcome struct {
	requests  requests
	latencies []time.Duration
	staleness time.Duration // the greatest age of the price that an order was joined with
}

// run joins orders with prices. Each order's value and each price is the time at which it was produced. The two topics are on different
// brokers.
func run(t *testing.T, l load) *outcome {
	var o outcome
	synctest.Test(t, func(t *testing.T) {
		defer func() { _ = sleep.For(context.Background(), time.Minute) }() // lets closed clients finish
		var network kfake.VirtualNetwork
		cluster, err := kfake.NewCluster(kfake.Ports(9092, 9093), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "orders", "prices", "out"))
		require.NoError(t, err)
		defer cluster.Close()
		for topic, broker := range map[string]int32{"orders": 0, "out": 0, "prices": 1} {
			require.NoError(t, cluster.MoveTopicPartition(topic, 0, broker))
		}
		defer startJob(t, cluster, &network, l.guarantee, &o.requests)()
		cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.Dialer(network.DialContext), kgo.ProducerLinger(0),
			kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		require.NoError(t, err)
		defer cl.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go produce(ctx, cl, l.every)
		o.read(t, cl, cluster, l)
	})
	return &o
}

func startJob(t *testing.T, cluster *kfake.Cluster, network *kfake.VirtualNetwork, g stream.Guarantee, r *requests) (stop func()) {
	top := stream.New("pricing")
	prices := top.Table(stream.NewTopic("prices", serde.String, serde.String))
	top.Stream(stream.NewTopic("orders", serde.String, serde.String)).
		JoinTable(prices, func(order, price string) string { return order + " " + price }).
		To(stream.NewTopic("out", serde.String, serde.String))
	dial := func(ctx context.Context, protocol, address string) (net.Conn, error) {
		conn, err := network.DialContext(ctx, protocol, address)
		if err == nil && strings.HasSuffix(address, ":9093") {
			conn = slowConn{conn}
		}
		return conn, err
	}
	cfg := stream.Config{
		Brokers: cluster.ListenAddrs(), Instance: "i", StateDir: "state", Workers: 1, Guarantee: g, CommitInterval: commitInterval,
		Logger: slog.New(slog.DiscardHandler), Client: []kgo.Opt{kgo.WithHooks(r)},
	}
	hooks.Override(&cfg, hooks.Replacements{FS: disk.FS{MemFS: vfs.NewMem()}, Client: []kgo.Opt{kgo.Dialer(dial)}})
	app, err := top.Build(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- app.Run(ctx) }()
	return func() {
		cancel()
		require.NoError(t, <-ended)
	}
}

func produce(ctx context.Context, cl *kgo.Client, every time.Duration) {
	for sleep.For(ctx, every) == nil {
		for _, topic := range []string{"prices", "orders"} {
			cl.Produce(ctx, &kgo.Record{Topic: topic, Key: []byte("k"), Value: fmt.Append(nil, time.Now().UnixNano())}, nil)
		}
	}
}

func (o *outcome) read(t *testing.T, cl *kgo.Client, cluster *kfake.Cluster, l load) {
	var previous int64
	for n := 0; n < warmUp+measured; {
		fetches := cl.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			var order, price int64
			_, err := fmt.Sscan(string(r.Value), &order, &price)
			require.NoError(t, err)
			if n++; n == warmUp {
				for key := range o.requests {
					o.requests[key].Store(0)
				}
				if l.fault != nil {
					l.fault(cluster)
				}
			} else if n > warmUp {
				require.Equal(t, l.every, time.Duration(order-previous), "orders must be complete and in order")
				o.latencies = append(o.latencies, time.Since(time.Unix(0, order)))
				o.staleness = max(o.staleness, time.Duration(order-price))
			}
			previous = order
		})
	}
}

func TestExactlyOnceBatchesTowardTheCommit(t *testing.T) {
	o := run(t, load{guarantee: stream.ExactlyOnce, every: every})
	require.Less(t, o.requests.perCommit(kmsg.Fetch), 8.0, "two brokers; each receives 20 batches per commit")
	require.Less(t, o.requests.perCommit(kmsg.Produce), 2.5)
	require.LessOrEqual(t, slices.Max(o.latencies), commitInterval+3*every)
	require.LessOrEqual(t, o.staleness, 2*every, "an order was processed before older prices from the slower broker")
}

func TestAtLeastOnceDoesNotWaitForTheCommit(t *testing.T) {
	o := run(t, load{guarantee: stream.AtLeastOnce, every: every})
	require.LessOrEqual(t, slices.Max(o.latencies), 3*every)
}

func TestSparseInputIsNotDelayed(t *testing.T) {
	o := run(t, load{guarantee: stream.ExactlyOnce, every: 37 * time.Millisecond})
	require.LessOrEqual(t, slices.Max(o.latencies), commitInterval+3*every)
}

// run checks that every order arrives once and in order.
func TestBatchingResumesAfterAnAbortedTransaction(t *testing.T) {
	o := run(t, load{guarantee: stream.ExactlyOnce, every: every, fault: func(c *kfake.Cluster) {
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
	}})
	require.Greater(t, slices.Max(o.latencies), commitInterval+3*every, "the orders of the aborted transaction are processed again")
	require.Less(t, o.requests.perCommit(kmsg.Fetch), 10.0)
}
