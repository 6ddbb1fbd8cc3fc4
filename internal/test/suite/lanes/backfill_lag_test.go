package lanes

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func (f *fixture) appOf(top *stream.Topology) *stream.App {
	f.config.StateDir = f.t.TempDir()
	built, err := top.Build(f.config)
	require.NoError(f.t, err)
	built.Leave()
	return built
}

// deploy calls hook, which may be nil, at each point of the deployment.
func (f *fixture) deploy(top *stream.Topology, dest string, hook func(restore.Point) error) error {
	job := hooks.JobOf(f.appOf(top))
	job.Out, job.Progress = io.Discard, io.Discard
	_, err := deploy.Run(f.t.Context(), job, deploy.Options{Dest: dest, Dir: dest, Hook: hook})
	return err
}

func textTopic(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

// The deployed release keeps no order, and is stuck in the middle of one partition while the side run reads.
func TestBackfillKeepsTheOrderOfAJobWithLag(t *testing.T) {
	for first, refusal := range map[string]string{
		"none": "", "stuck": "try again when it has caught up", "stopped": "deploy this release while that runs",
	} {
		t.Run("earlier attempt "+first, kafkatest.Simulated(func(t *testing.T) {
			f, dest := newFixture(t), t.TempDir()
			kafkatest.CreateTopic(t, f.addrs, "copy", 2, nil)
			release := func(backfills bool) *stream.Topology {
				top, stops := stream.New(app), func(n int64) bool { return !backfills && f.stops(n) }
				numbers := top.Stream(stream.NewTopic[string, int64]("in", serde.String, gate[int64]{serde.JSON[int64](), stops}))
				numbers.To(stream.NewTopic("copy", serde.String, serde.JSON[int64]()))
				if backfills {
					numbers.SelectKey(keyOf).Repartition("rekeyed").To(stream.NewTopic("out", serde.String, serde.JSON[int64]()))
					top.Backfill("out", 1)
				}
				return top
			}
			f.produce(200, alternating)
			f.stopAt.Store(101)
			deployed := apptest.Start(t, f.appOf(release(false)).Run)
			f.awaitCommitted(0, 100)
			f.awaitCommitted(1, 50)

			if first == "stopped" {
				deployed.Stop()
			}
			if refusal != "" {
				require.ErrorContains(t, f.deploy(release(true), dest, nil), refusal)
			}
			if first == "stopped" {
				apptest.Start(t, f.appOf(release(false)).Run)
			}
			require.NoError(t, f.deploy(release(true), dest, func(at restore.Point) error {
				if at == deploy.AfterSavepoint {
					require.Equal(t, inOrder(100), f.awaitOutput(100))
					time.AfterFunc(15*time.Second, func() { f.stopAt.Store(0) }) // during the drain
				}
				return nil
			}))
			apptest.Start(t, f.appOf(release(true)).Run)
			require.Equal(t, inOrder(200), f.awaitOutput(200))
		}))
	}
}

// underLoad calls during while send is called for the numbers from 1 on, every 20 ms. It returns the last number.
func (f *fixture) underLoad(send func(n int64, at time.Time) []*kgo.Record, during func()) (last int64) {
	var isOver atomic.Bool
	producer := kafkatest.NewClient(f.t, f.addrs, kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	load := apptest.Start(f.t, func(ctx context.Context) error {
		for ; !isOver.Load() && ctx.Err() == nil; <-time.After(20 * time.Millisecond) { // simulated
			last++
			if err := producer.ProduceSync(ctx, send(last, time.Now())...).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	})
	during()
	isOver.Store(true)
	require.NoError(f.t, load.Wait())
	return last
}

// Each number replaces the only row of a table, and is then looked up there. In order, it finds itself.
func TestBackfillKeepsTheOrderOfLiveRecords(t *testing.T) {
	for _, variant := range []string{"new table", "new rekeyed table", "rekeyed table of an existing source"} {
		t.Run(variant, kafkatest.Simulated(func(t *testing.T) {
			f := newFixture(t)
			f.config.Workers = 2
			for _, topic := range []string{"lookups", "copy", "rows-copy"} {
				kafkatest.CreateTopic(t, f.addrs, topic, 2, nil)
			}
			isRekeyed, isExisting := strings.Contains(variant, "rekeyed"), strings.Contains(variant, "existing")
			release := func(backfills bool) *stream.Topology {
				top := stream.New(app)
				lookups := top.Stream(textTopic("lookups"))
				if lookups.To(textTopic("copy")); !backfills && !isExisting {
					return top
				}
				rows := top.Stream(textTopic("in"))
				if isExisting {
					rows.To(textTopic("rows-copy"))
				}
				if backfills && isRekeyed {
					rows = rows.SelectKey(func(string) string { return "k" }).Repartition("rekeyed")
				}
				if backfills {
					lookups.JoinTable(rows.ToTable("latest"), func(n, row string) string { return n + " " + row }).To(textTopic("out"))
					top.Backfill("out", 1)
				}
				return top
			}
			home := int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: []byte("k")}, 2))
			send := func(n int64, at time.Time) []*kgo.Record {
				row := &kgo.Record{Topic: "in", Partition: home, Key: []byte("k"), Value: fmt.Append(nil, n), Timestamp: at}
				lookup := &kgo.Record{Topic: "lookups", Partition: home, Key: row.Key, Value: row.Value, Timestamp: at}
				if isRekeyed {
					row.Partition = alternating(n)
				}
				return []*kgo.Record{row, lookup}
			}
			last := f.underLoad(send, func() {
				apptest.Start(t, f.appOf(release(false)).Run)
				f.awaitMetric("records_in_total", 100)
				require.NoError(t, f.deploy(release(true), t.TempDir(), nil))
				apptest.Start(t, f.appOf(release(true)).Run)
			})
			lookupFixture{fixture: f}.requireExact(int(last))
		}))
	}
}

// Under live traffic, some records always wait for later ones. That must not leave all windows to be closed while the job is stopped.
func TestBackfillClosesWindowsBehindASilentPartitionBeforeTheStop(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		kafkatest.CreateTopic(t, f.addrs, "copy", 1, nil)
		release := func(backfills bool) *stream.Topology {
			top := stream.New(app)
			numbers := top.Stream(textTopic("in"), stream.Watermarks(watermark.Bounded(0).Idle(time.Second))).
				SelectKey(func(string) string { return "k" }).Repartition("rekeyed", stream.Partitions(1))
			concatenate := func(store, sink string) {
				numbers.GroupByKey().Windowed(window.Tumbling(time.Second)).Reduce(store, func(a, b string) string { return a + " " + b }).
					Final().SelectKeyRecord(stream.WindowKey).To(stream.NewTopic(sink, serde.JSON[window.Key[string]](), serde.String))
			}
			if concatenate("old", "copy"); backfills {
				concatenate("new", "out")
				top.Backfill("new", 1)
			}
			return top
		}
		values := func(topic string) (list []string) {
			for _, r := range kafkatest.ReadAll(t, f.addrs, topic, kgo.ReadCommitted())[0] {
				list = append(list, string(r.Value))
			}
			return list
		}
		f.underLoad(func(n int64, at time.Time) []*kgo.Record {
			return []*kgo.Record{{Topic: "in", Key: []byte("k"), Value: fmt.Append(nil, n), Timestamp: at}}
		}, func() {
			apptest.Start(t, f.appOf(release(false)).Run)
			f.awaitMetric("records_in_total", 500)
			closed := values("copy")
			require.NotEmpty(t, closed)
			require.NoError(t, f.deploy(release(true), t.TempDir(), func(at restore.Point) error {
				if at == deploy.AfterFollow {
					require.Subset(t, values("out"), closed)
				}
				return nil
			}))
		})
		require.Equal(t, values("copy"), values("out"))
	})
}

// The deployed release orders each of two topics, but not one against the other. The next release merges them.
func TestBackfillAlignsSourcesThatAreOrderedApart(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		for _, topic := range []string{"odd", "copy", "odd-copy"} {
			kafkatest.CreateTopic(t, f.addrs, topic, 2, nil)
		}
		release := func(backfills bool) *stream.Topology {
			top, stops := stream.New(app), func(n int64) bool { return !backfills && f.stops(n) }
			read := func(from, to string) stream.Stream[string, int64] {
				numbers := top.Stream(stream.NewTopic[string, int64](from, serde.String, gate[int64]{serde.JSON[int64](), stops})).
					SelectKey(keyOf).Repartition(from + "-rekeyed")
				numbers.To(stream.NewTopic(to, serde.String, serde.JSON[int64]()))
				return numbers
			}
			if even, odd := read("in", "copy"), read("odd", "odd-copy"); backfills {
				even.Merge(odd).To(stream.NewTopic("out", serde.String, serde.JSON[int64]()))
				top.Backfill("out", 1)
			}
			return top
		}
		records := backlog(200, func(int64) int32 { return 0 })
		for i := 0; i < len(records); i += 2 {
			records[i].Topic = "odd"
		}
		f.send(records...)
		f.stopAt.Store(101)
		apptest.Start(t, f.appOf(release(false)).Run)
		f.awaitCommitted(0, 100)
		require.NoError(t, f.deploy(release(true), t.TempDir(), func(at restore.Point) error {
			if at == deploy.AfterSavepoint {
				time.AfterFunc(15*time.Second, func() { f.stopAt.Store(0) }) // during the drain
			}
			return nil
		}))
		apptest.Start(t, f.appOf(release(true)).Run)
		require.Equal(t, inOrder(200), f.awaitOutput(200))
	})
}
