package steadyrate

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var (
	orders = stream.NewTopic("orders", serde.String, serde.String)
	prices = stream.NewTopic("prices", serde.String, serde.String)
	out    = stream.NewTopic("out", serde.String, serde.String)
)

// A layout places the topics on three brokers.
type layout struct {
	distances      [3]time.Duration // by which each broker's fetches and end offsets are delayed for the job
	alone          bool             // the cluster has only broker 0
	orders, prices int32            // leaders
	work           time.Duration    // that a lookup takes
	commit         time.Duration    // that writing the offsets and ending a transaction take
}

// A world is a cluster in simulated time. Its clients and jobs stop with the test.
type world struct {
	layout
	t       *testing.T
	cluster *kfake.Cluster
	config  func(*stream.Config) // if not nil, it adjusts the jobs that start afterwards
	disk    *vfs.MemFS           // of the job that started last
}

func simulate(t *testing.T, l layout, test func(*world)) {
	kafkatest.Simulate(t, func(t *testing.T) {
		brokers := len(l.distances)
		if l.alone {
			brokers = 1
		}
		w := &world{layout: l, t: t, cluster: kafkatest.Fake(t, kfake.NumBrokers(brokers), kfake.SeedTopics(1, "orders", "prices", "out"))}
		for topic, broker := range map[string]int32{"orders": l.orders, "prices": l.prices, "out": 0} {
			require.NoError(t, w.cluster.MoveTopicPartition(topic, 0, broker))
		}
		test(w)
	})
}

func (w *world) sleep(d time.Duration) { require.NoError(w.t, sleep.For(w.t.Context(), d)) }

// client returns a client without delays.
func (w *world) client(opts ...kgo.Opt) *kgo.Client {
	return kafkatest.NewClient(w.t, w.cluster.ListenAddrs(), append(opts, kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))...)
}

func (w *world) build(top *stream.Topology, g stream.Guarantee, r *requests) *stream.App {
	cfg := stream.Config{
		Brokers: w.cluster.ListenAddrs(), Instance: "i", StateDir: "state", Workers: 1, Guarantee: g, CommitInterval: commitInterval,
		Logger: slog.New(slog.DiscardHandler), Client: []kgo.Opt{kgo.WithHooks(r)},
	}
	if w.config != nil {
		w.config(&cfg)
	}
	w.disk = vfs.NewCrashableMem()
	hooks.Override(&cfg, hooks.Replacements{FS: disk.FS{MemFS: w.disk}, Client: []kgo.Opt{kgo.Dialer(w.dial)}, Hook: w.atPoint})
	app, err := top.Build(cfg)
	require.NoError(w.t, err)
	return app
}

// launch runs a job without waiting for it.
func (w *world) launch(top *stream.Topology) *apptest.Run {
	return apptest.Start(w.t, w.build(top, stream.ExactlyOnce, &requests{}).Run)
}

// start runs a job, and waits until it is ready.
func (w *world) start(top *stream.Topology, g stream.Guarantee, r *requests) *stream.App {
	app := w.build(top, g, r)
	run := apptest.Start(w.t, app.Run)
	for app.Ready() != nil {
		require.NoError(w.t, context.Cause(run.Running))
		w.sleep(commitInterval)
	}
	return app
}

func (w *world) atPoint(p checkpoint.Point) error {
	if p == checkpoint.BeforeEnd && w.commit > 0 {
		_ = sleep.For(w.t.Context(), w.commit)
	}
	return nil
}

func (w *world) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	return kafkatest.Distance(w.distances[slices.Index(w.cluster.ListenAddrs(), address)]).Dial(ctx, protocol, address)
}
