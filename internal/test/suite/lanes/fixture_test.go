package lanes

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	app      = "numbers"
	rekeyed  = app + "-rekeyed-repartition"
	deadline = 2 * time.Minute
)

// gate is a serde that stops a task at a value, without blocking its worker.
type gate[T any] struct {
	serde.Serde[T]
	stops func(T) bool
}

func (g gate[T]) Decode(b []byte) (T, error) {
	n, err := g.Serde.Decode(b)
	if err == nil && g.stops(n) {
		return n, serde.Temporary(errors.New("the gate is closed"))
	}
	return n, err
}

func keyOf(n int64) string { return strconv.FormatInt(n/2%8, 10) }

// A pipeline sends the numbers from 1 on through a repartition topic. Each key gets numbers from both partitions of the source.
type pipeline struct {
	readers     int
	padding     int // bytes that are added to each record of the repartition topic
	stops       func(int64) bool
	rejects     atomic.Int64 // a number that its reader sends to the dead-letter topic
	readersStop atomic.Bool
}

func (j *pipeline) build() (*stream.Topology, stream.Stream[string, string]) {
	top, padding := stream.New(app), strings.Repeat(" ", j.padding)
	top.Use(serde.Serde[[]byte](gate[[]byte]{serde.Bytes, func([]byte) bool { return j.readersStop.Load() }}))
	numbers := top.Stream(stream.NewTopic[string, int64]("in", serde.String, gate[int64]{serde.JSON[int64](), j.stops})).
		SelectKey(keyOf).Map(func(n int64) []byte { return append(strconv.AppendInt(nil, n, 10), padding...) }).
		Repartition("rekeyed", stream.Partitions(j.readers)).
		TryMap(func(padded []byte) (string, error) {
			n := string(padded[:len(padded)-j.padding])
			if n == strconv.FormatInt(j.rejects.Load(), 10) {
				return "", errors.New("rejected")
			}
			return n, nil
		})
	numbers.To(stream.NewTopic("out", serde.String, serde.String))
	return top, numbers
}

type fixture struct {
	pipeline
	t       *testing.T
	cluster *kfake.Cluster
	addrs   []string
	config  stream.Config
	stopAt  atomic.Int64
	metrics *prometheus.Registry
	app     *stream.App // the latest
	latest  stream.Table[string, string]
}

func newFixture(t *testing.T) *fixture {
	cluster := kafkatest.Fake(t)
	f := &fixture{t: t, cluster: cluster, addrs: cluster.ListenAddrs(), metrics: prometheus.NewRegistry()}
	f.readers, f.stops = 2, func(n int64) bool { return n == f.stopAt.Load() }
	for topic, partitions := range map[string]int32{"in": 2, "out": 1, "failed": 1} {
		kafkatest.CreateTopic(t, f.addrs, topic, partitions, nil)
	}
	log := &apptest.Log{}
	log.ShowOnFailure(t)
	f.config = stream.Config{
		Brokers: f.addrs, Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial)}, Workers: 1, StateDir: t.TempDir(),
		Logger: log.Logger(), Metrics: f.metrics, OnError: stream.DeadLetter("failed"),
	}
	return f
}

func alternating(n int64) int32 { return int32(n % 2) }

// backlog returns the numbers from 1 to last, in the order of their times.
func backlog(last int64, partition func(int64) int32) (records []*kgo.Record) {
	for n, began := int64(1), time.Now().Add(-time.Hour); n <= last; n++ {
		at := began.Add(time.Duration(n) * time.Millisecond)
		records = append(records, &kgo.Record{Topic: "in", Partition: partition(n), Key: []byte("k"), Value: fmt.Append(nil, n), Timestamp: at})
	}
	return records
}

func (f *fixture) produce(last int64, partition func(int64) int32) {
	f.send(backlog(last, partition)...)
}

func (f *fixture) send(records ...*kgo.Record) {
	client := kafkatest.NewClient(f.t, f.addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<10))
	require.NoError(f.t, client.ProduceSync(f.t.Context(), records...).FirstErr())
}

func (f *fixture) newApp() *stream.App {
	top, numbers := f.build()
	f.latest = numbers.ToTable("latest")
	built, err := top.Build(f.config)
	require.NoError(f.t, err)
	built.Leave()
	return built
}

func (f *fixture) start() *apptest.Run {
	f.app = f.newApp()
	return apptest.Start(f.t, f.app.Run)
}

func (f *fixture) command() *command.Job {
	job := hooks.JobOf(f.newApp())
	job.Out, job.Progress = io.Discard, io.Discard
	return job
}

// startSkewed runs the job on 200 numbers until the readers have processed 99, and hold the 51 even ones from 100 on. The odd
// numbers that they have processed follow those in the log, so they are above the committed offsets.
func (f *fixture) startSkewed() *apptest.Run {
	f.produce(200, alternating)
	f.stopAt.Store(1)
	run := f.start()
	f.awaitCommitted(0, 100)
	f.stopAt.Store(101)
	f.awaitOutput(99)
	return run
}

func (f *fixture) awaitCommitted(partition int32, offset int64) {
	f.t.Helper()
	kafkatest.Eventually(f.t, deadline, func() error {
		if at := kafkatest.CommittedOffsets(f.t, f.addrs, app)["in"][partition].At; at < offset {
			return fmt.Errorf("partition %d is at offset %d of %d", partition, at, offset)
		}
		return nil
	})
}

// awaitOutput waits for exactly n results, and returns them by key.
func (f *fixture) awaitOutput(n int) map[string][]string {
	f.t.Helper()
	var records []*kgo.Record
	kafkatest.Eventually(f.t, deadline, func() error {
		if records = kafkatest.ReadAll(f.t, f.addrs, "out", kgo.ReadCommitted())[0]; len(records) < n {
			return fmt.Errorf("%d of %d results", len(records), n)
		}
		return nil
	})
	require.Equal(f.t, n, len(records))
	byKey := map[string][]string{}
	for _, r := range records {
		byKey[string(r.Key)] = append(byKey[string(r.Key)], string(r.Value))
	}
	return byKey
}

func inOrder(last int64) map[string][]string {
	byKey := map[string][]string{}
	for n := int64(1); n <= last; n++ {
		byKey[keyOf(n)] = append(byKey[keyOf(n)], fmt.Sprint(n))
	}
	return byKey
}

// requireEachOnce waits for the numbers up to last, in any order.
func (f *fixture) requireEachOnce(last int64) {
	f.t.Helper()
	got := f.awaitOutput(int(last))
	for key, want := range inOrder(last) {
		require.ElementsMatch(f.t, want, got[key])
	}
}

// metric returns the sum of the series of a counter or gauge.
func (f *fixture) metric(name string) (sum float64) {
	families, err := f.metrics.Gather()
	require.NoError(f.t, err)
	for _, family := range families {
		for _, m := range family.Metric {
			if family.GetName() == "weir_"+name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func (f *fixture) awaitMetric(name string, least float64) {
	f.t.Helper()
	kafkatest.Eventually(f.t, deadline, func() error {
		if got := f.metric(name); got < least {
			return fmt.Errorf("%s is %v, want at least %v", name, got, least)
		}
		return nil
	})
}
