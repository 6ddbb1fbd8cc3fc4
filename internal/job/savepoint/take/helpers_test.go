package take_test

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	partitions = 3
	deadline   = 2 * time.Minute
)

// counter counts its input by key, and by value behind a repartition topic.
func counter(app string) *stream.Topology {
	top := stream.New(app)
	top.Use(serde.Int64)
	in := top.Stream(stream.NewTopic(app+"-in", serde.String, serde.String))
	out := stream.NewTopic(app+"-out", serde.String, serde.Int64)
	in.GroupByKey().Count("users").Updates().To(out)
	in.GroupBy("by-word", stream.Identity).Count("words").Updates().To(out)
	return top
}

// fixture is an application with its topics.
type fixture struct {
	t        *testing.T
	app      string
	addrs    []string
	topology func(app string) *stream.Topology
	config   stream.Config
	client   *kgo.Client
	admin    *kadm.Client
	random   *rand.Rand
	dest     string
}

func newFixture(t *testing.T) *fixture {
	return fixtureOn(t, kafkatest.Fake(t).ListenAddrs(), "counter")
}

func fixtureOn(t *testing.T, addrs []string, app string) *fixture {
	kafkatest.CreateTopic(t, addrs, app+"-in", partitions, nil)
	kafkatest.CreateTopic(t, addrs, app+"-out", 1, nil)
	cl := kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	f := &fixture{
		t: t, app: app, addrs: addrs, topology: counter, client: cl, admin: kadm.NewClient(cl), random: rand.New(rand.NewPCG(1, 2)),
		dest: t.TempDir(), config: stream.Config{Brokers: addrs, Workers: 1, Logger: slog.New(slog.DiscardHandler)},
	}
	hooks.Override(&f.config, hooks.Replacements{PurgeEvery: 100 * time.Millisecond})
	return f
}

func (f *fixture) records(n int) (records []*kgo.Record) {
	for range n {
		user := f.random.Int32N(30)
		records = append(records, &kgo.Record{
			Topic: f.app + "-in", Partition: user % partitions, Key: fmt.Appendf(nil, "user-%d", user),
			Value: fmt.Appendf(nil, "word-%d", f.random.IntN(50)),
		})
	}
	return records
}

func (f *fixture) produce(n int) {
	require.NoError(f.t, f.client.ProduceSync(f.t.Context(), f.records(n)...).FirstErr())
}

// load produces records until the test ends.
func (f *fixture) load() {
	var running sync.WaitGroup
	f.t.Cleanup(running.Wait)
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); f.t.Context().Err() == nil; <-tick {
			f.client.ProduceSync(f.t.Context(), f.records(10)...)
		}
	})
}

func (f *fixture) build() *stream.App {
	cfg := f.config
	cfg.StateDir = f.t.TempDir()
	app, err := f.topology(f.app).Build(cfg)
	require.NoError(f.t, err)
	app.Leave()
	return app
}

// start runs an instance until stop is called or the test ends. stop returns the result of Run.
func (f *fixture) start() (exited <-chan struct{}, stop func() error) {
	app := f.build()
	run := apptest.Start(f.t, app.Run)
	kafkatest.Eventually(f.t, deadline, app.Ready)
	return run.Running.Done(), run.TryStop
}

// process produces n records and runs the job to the end of its input.
func (f *fixture) process(n int) {
	f.produce(n)
	require.NoError(f.t, f.build().RunUntilEnd(f.t.Context()))
}

// awaitProgress waits until the job has consumed what its source holds now.
func (f *fixture) awaitProgress() {
	ends, err := f.admin.ListEndOffsets(f.t.Context(), f.app+"-in")
	require.NoError(f.t, err)
	kafkatest.Eventually(f.t, deadline, func() error {
		committed, err := f.admin.FetchOffsets(f.t.Context(), f.app)
		ends.Each(func(end kadm.ListedOffset) {
			if at, ok := committed.Lookup(end.Topic, end.Partition); !ok || at.At < end.Offset {
				err = fmt.Errorf("partition %d is at offset %d of %d", end.Partition, at.At, end.Offset)
			}
		})
		return err
	})
}

func jobOf(top *stream.Topology, addrs []string) (*command.Job, error) {
	plan, err := hooks.PlanOf(top, "")
	return &command.Job{
		Plan: plan, Client: []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100 * time.Millisecond)}, ExactlyOnce: true,
		Log: slog.New(slog.DiscardHandler),
	}, err
}

func (f *fixture) job() *command.Job {
	job, err := jobOf(f.topology(f.app), f.addrs)
	require.NoError(f.t, err)
	return job
}

func (f *fixture) tryTake(opts take.Options) (*savepoint.Savepoint, error) {
	if opts.Dest = f.dest; opts.Lease == 0 {
		opts.Lease = deadline
	}
	return take.Take(f.t.Context(), f.job(), opts)
}

// take returns the savepoint as a reader sees it.
func (f *fixture) take(opts take.Options) *savepoint.Savepoint {
	f.t.Helper()
	sp, err := f.tryTake(opts)
	require.NoError(f.t, err)
	sp, err = savepoint.Open(f.t.Context(), sp.Location)
	require.NoError(f.t, err)
	return sp
}

func (f *fixture) each(sp *savepoint.Savepoint, topic string, visit func(savepoint.Record)) {
	files := sp.Manifest.FilesOf(f.app + "-" + topic)
	require.NotEmpty(f.t, files)
	for _, file := range files {
		require.NoError(f.t, sp.Read(f.t.Context(), file, func(r savepoint.Record) error { visit(r); return nil }))
	}
}

func (f *fixture) counts(sp *savepoint.Savepoint, store string) map[string]int64 {
	counts := map[string]int64{}
	f.each(sp, store+"-changelog", func(r savepoint.Record) {
		counts[string(r.Key)] += int64(binary.BigEndian.Uint64(r.Value[len(r.Value)-8:]))
	})
	return counts
}

// requireConsistent counts the source records before the saved offsets, and checks that each is in the state or in flight exactly once.
func (f *fixture) requireConsistent(sp *savepoint.Savepoint) (consumed, inFlight int) {
	f.t.Helper()
	source := kafkatest.ReadAll(f.t, f.addrs, f.app+"-in", kgo.ReadUncommitted())
	users, words := map[string]int64{}, map[string]int64{}
	for _, o := range sp.Manifest.Offsets {
		if o.Topic != f.app+"-in" || o.Offset == 0 {
			continue
		}
		for _, r := range source[o.Partition][:o.Offset] {
			users[string(r.Key)]++
			words[string(r.Value)]++
			consumed++
		}
		last := source[o.Partition][o.Offset-1]
		require.Equal(f.t, &savepoint.LastRecord{
			Offset: last.Offset, Timestamp: last.Timestamp.UnixMilli(), SHA256: savepoint.HashRecord(last.Key, last.Value),
		}, o.Last)
	}
	saved := f.counts(sp, "words")
	f.each(sp, "by-word-repartition", func(r savepoint.Record) {
		if len(r.Headers) != 1 || r.Headers[0].Key != flow.ControlHeader {
			partial, _, _ := flow.ParsePartial(r.Headers)
			saved[string(r.Key)] += max(partial.Records, 1)
			inFlight++
		}
	})
	require.Equal(f.t, users, f.counts(sp, "users"))
	require.Equal(f.t, words, saved)
	require.Equal(f.t, inFlight == 0, sp.Manifest.Drained)
	return consumed, inFlight
}

func (f *fixture) inventory() *inventory.Log {
	return &inventory.Log{Topic: inventory.TopicOf(f.app), Options: f.job().Client}
}

func (f *fixture) control(change func(*inventory.Control)) {
	_, _, err := f.inventory().Update(f.t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		next := *inv
		change(&next.Control)
		return &next, nil
	})
	require.NoError(f.t, err)
}
