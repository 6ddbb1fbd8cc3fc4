//weir:integration

package scale

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const brokers = 3

// A setup describes a job and its size.
type setup struct {
	shop       shop
	partitions int // of the source, and so of each internal topic
	workers    int // per instance

	// These fields are optional.
	topology   func() *stream.Topology // replaces the shop
	bulkFrom   int64
	purgeEvery time.Duration
}

// A world is a cluster with one job in simulated time.
type world struct {
	setup
	t       *testing.T
	cluster *kfake.Cluster
	addrs   []string
	client  *kgo.Client // of the test; it is not metered
	meter   meter
	log     apptest.Log
	disks   map[string]*vfs.MemFS // by instance
	running []instance

	// The input so far, and its expected results.
	orders int
	counts map[string]int
	sales  map[sale]int64
}

type instance struct {
	app *stream.App
	run *apptest.Run
}

func simulate(t *testing.T, s setup, test func(*world)) {
	kafkatest.Simulate(t, func(t *testing.T) {
		w := &world{setup: s, t: t, disks: map[string]*vfs.MemFS{}, counts: map[string]int{}, sales: map[sale]int64{}}
		w.cluster = kafkatest.Fake(t, kfake.NumBrokers(brokers), kfake.SeedTopics(1, counts.Name, "sales"))
		w.addrs = w.cluster.ListenAddrs()
		w.client = kafkatest.NewClient(t, w.addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		kafkatest.CreateTopic(t, w.addrs, orders.Name, int32(s.partitions), map[string]string{"retention.ms": "-1"})
		w.log.ShowOnFailure(t)
		w.meter.reset()
		test(w)
	})
}

// pass advances simulated time.
func (w *world) pass(d time.Duration) { <-time.After(d) }

// urgentReports returns how long a worker may take for n reports that readers wait for.
func (w *world) urgentReports(n int) time.Duration {
	return time.Duration(n*w.partitions) * 4 * time.Millisecond
}

// settle waits until the sources have become idle, each worker has reported that, and the others have answered its report. Before that,
// one report releases the last records, and another ends the promises that their readers have requested.
func (w *world) settle() {
	w.pass(idleTimeout + w.urgentReports(2) + 2*task.MaxWatermarkInterval*time.Millisecond + time.Second)
}

func (w *world) config(name string) stream.Config {
	return stream.Config{
		Brokers: w.addrs, Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial), kgo.WithHooks(&w.meter)}, Instance: name, StateDir: "state",
		Workers: w.workers, Logger: slog.New(slog.NewTextHandler(&w.log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}

func (w *world) build(cfg stream.Config) *stream.App {
	topology := w.shop.topology
	if w.topology != nil {
		topology = w.topology
	}
	app, err := topology().Build(cfg)
	require.NoError(w.t, err)
	return app
}

// job returns the subject of a command.
func (w *world) job() *command.Job {
	cfg := w.config("command")
	cfg.StateDir = w.t.TempDir()
	job := hooks.JobOf(w.build(cfg))
	job.Out, job.Progress = &w.log, &w.log
	return job
}

// launch runs an instance, with the disk of its previous run.
func (w *world) launch(name string) {
	if w.disks[name] == nil {
		w.disks[name] = vfs.NewMem()
	}
	cfg := w.config(name)
	hooks.Override(&cfg, hooks.Replacements{FS: disk.FS{MemFS: w.disks[name]}, BulkFrom: w.bulkFrom, PurgeEvery: w.purgeEvery})
	app := w.build(cfg)
	w.running = append(w.running, instance{app, apptest.Start(w.t, app.Run)})
}

// start launches instances, and waits until all are ready and the tasks are spread evenly.
func (w *world) start(names ...string) {
	if len(w.running) == 0 {
		w.delayFirstAssignment()
	}
	for _, name := range names {
		w.launch(name)
	}
	w.await("the instances are not ready, or their tasks are not balanced", func() bool { return w.isReady() && w.isBalanced() })
}

// delayFirstAssignment stands in for group.initial.rebalance.delay.ms, which kfake lacks. Scheduling would otherwise decide whether the
// first worker opens all tasks before the others join, which changes the cost of a start by two thirds.
func (w *world) delayFirstAssignment() {
	var isDelayed atomic.Bool
	w.cluster.ControlKey(int16(kmsg.SyncGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		if w.cluster.DropControl(); !isDelayed.Swap(true) {
			w.cluster.SleepControl(func() { w.pass(100 * time.Millisecond) })
		}
		return nil, nil, false
	})
}

func (w *world) await(failure string, done func() bool) {
	for deadline := time.Now().Add(time.Minute); !done(); w.pass(200 * time.Millisecond) {
		require.True(w.t, time.Now().Before(deadline), failure)
	}
}

func (w *world) isReady() bool {
	for _, in := range w.running {
		require.NoError(w.t, context.Cause(in.run.Running))
		if in.app.Ready() != nil {
			return false
		}
	}
	return true
}

func (w *world) isBalanced() bool {
	groups, err := kadm.NewClient(w.client).DescribeGroups(w.t.Context(), "shop")
	require.NoError(w.t, err)
	members, tasks := groups["shop"].Members, 2*w.partitions
	if w.shop.ordered {
		tasks += w.partitions
	}
	for _, m := range members {
		assigned := 0
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, topic := range a.Topics {
				assigned += len(topic.Partitions)
			}
		}
		if assigned < tasks/len(members) {
			return false
		}
	}
	return len(members) == len(w.running)*w.workers
}

func (w *world) stop() {
	for _, in := range w.running {
		in.run.Cancel()
	}
	for _, in := range w.running {
		in.run.Stop()
	}
	w.running = nil
}

// measure returns and logs the cost of a phase. Its marker count is valid only if no topic is deleted.
func (w *world) measure(name string, phase func()) cost {
	offsets, began := w.writtenOffsets(), time.Now()
	w.meter.reset()
	phase()
	c := w.meter.reset()
	c.markers = max(w.writtenOffsets()-offsets-c.records, 0)
	w.t.Logf("%v, %d partitions, %d workers, %s, %v: %v", w.shop, w.partitions, len(w.running)*w.workers, name, time.Since(began), c)
	return c
}

// writtenOffsets returns the number of records and markers that the job has written.
func (w *world) writtenOffsets() (n int) {
	ends, err := kadm.NewClient(w.client).ListEndOffsets(w.t.Context())
	require.NoError(w.t, err)
	delete(ends, orders.Name)
	ends.Each(func(o kadm.ListedOffset) { n += int(o.Offset) })
	return n
}
