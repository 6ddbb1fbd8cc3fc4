// Package cost counts the requests, allocations and file syncs of a job at a steady rate of input. The job runs in simulated time, so the
// counts do not depend on the machine.
package cost

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const (
	// gap gives about 210 batches per second, as Kafka's producer does with its default linger. It does not coincide with the worker's
	// timers.
	gap = 4700 * time.Microsecond
	// period is the length of the measurement, and the job's CheckpointAge. A measurement therefore has two flushes of Pebble.
	period = 2 * time.Second
)

// A Job runs on one worker, under exactly-once.
type Job struct {
	Topology   *stream.Topology
	Topics     []string                // its sources and sinks
	Partitions int32                   // of each topic
	Record     func(n int) *kgo.Record // returns the nth input record
	WarmUp     time.Duration           // of input before the measurement; at least 2 s
}

// Counts are per simulated second.
type Counts struct {
	Requests    int64
	Allocations int64 // objects that the worker has allocated
	Syncs       int64 // of files and directories
}

// Check measures the job, and fails if it exceeds the counts that were measured before by more than runs differ. The test must not be
// parallel, because the allocation profile is the process's.
func Check(t *testing.T, job Job, before Counts) {
	kafkatest.Simulate(t, func(t *testing.T) {
		now := measure(t, job)
		t.Logf("%+v", now)
		assert.LessOrEqual(t, now.Requests, before.Requests+before.Requests/20+2, "requests")
		assert.LessOrEqual(t, now.Allocations, before.Allocations+before.Allocations/10, "allocations")
		assert.LessOrEqual(t, now.Syncs, before.Syncs+before.Syncs/10+2, "syncs")
	})
}

func measure(t *testing.T, job Job) Counts {
	brokers := kafkatest.Fake(t, kfake.SeedTopics(job.Partitions, job.Topics...)).ListenAddrs()
	var m meter
	start(t, job.Topology, brokers, &m)
	producer, sent := kafkatest.NewClient(t, brokers, kgo.ProducerLinger(0)), 0
	sendFor := func(d time.Duration) {
		for range d / gap {
			require.NoError(t, producer.ProduceSync(t.Context(), job.Record(sent)).FirstErr())
			require.NoError(t, sleep.For(t.Context(), gap))
			sent++
		}
	}
	sendFor(max(job.WarmUp, period))

	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	from := m.totals()
	runtime.MemProfileRate = 1
	sendFor(period)
	runtime.MemProfileRate = 0
	to, seconds := m.totals(), int64(period/time.Second)
	return Counts{(to.Requests - from.Requests) / seconds, (to.Allocations - from.Allocations) / seconds, (to.Syncs - from.Syncs) / seconds}
}

// start runs the topology until the test ends, and waits until it is ready.
func start(t *testing.T, top *stream.Topology, brokers []string, m *meter) {
	cfg := stream.Config{
		Brokers: brokers, Instance: "i", StateDir: "state", Workers: 1, CheckpointAge: period,
		Logger: slog.New(slog.DiscardHandler), Client: []kgo.Opt{kgo.WithHooks(m)},
	}
	hooks.Override(&cfg, hooks.Replacements{
		FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(m.onFileOperation)), Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial)},
	})
	app, err := top.Build(cfg)
	require.NoError(t, err)
	run := apptest.Start(t, app.Run)
	for app.Ready() != nil {
		require.NoError(t, context.Cause(run.Running))
		require.NoError(t, sleep.For(t.Context(), 100*time.Millisecond))
	}
}

// A meter counts from the start of a job.
type meter struct{ requests, syncs atomic.Int64 }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (m *meter) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	m.requests.Add(1)
}

func (m *meter) onFileOperation(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
		m.syncs.Add(1)
	}
	return nil
}

func (m *meter) totals() Counts {
	return Counts{m.requests.Load(), workerAllocations(), m.syncs.Load()}
}

// workerAllocations counts the objects that workers have allocated, and so leaves out those of the broker and the test.
func workerAllocations() (n int64) {
	runtime.GC() // publishes the profile
	size, _ := runtime.MemProfile(nil, true)
	records := make([]runtime.MemProfileRecord, size+100)
	size, _ = runtime.MemProfile(records, true)
	isWorker := func(pc uintptr) bool {
		return strings.Contains(runtime.FuncForPC(pc).Name(), "internal/runtime/worker.")
	}
	for _, r := range records[:size] {
		if slices.ContainsFunc(r.Stack(), isWorker) {
			n += r.AllocObjects
		}
	}
	return n
}
