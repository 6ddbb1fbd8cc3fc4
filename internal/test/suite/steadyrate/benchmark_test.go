package steadyrate

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func numberTopic(name string) stream.Topic[string, int] {
	return stream.NewTopic(name, serde.String, serde.JSON[int]())
}

// A bench is an embedded broker in real time, with the topics "in", "rows" and "out".
type bench struct {
	*testing.B
	addrs   []string
	results *kgo.Client
}

func newBench(b *testing.B, partitions int) bench {
	addrs := kafkatest.Fake(b).ListenAddrs()
	kafkatest.CreateTopic(b, addrs, "in", int32(partitions), nil)
	kafkatest.CreateTopic(b, addrs, "rows", 1, map[string]string{"cleanup.policy": "compact"})
	kafkatest.CreateTopic(b, addrs, "out", 1, nil)
	return bench{b, addrs, kafkatest.NewClient(b, addrs, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))}
}

func (b bench) build(top *stream.Topology) *stream.App {
	app, err := top.Build(stream.Config{Brokers: b.addrs, StateDir: b.TempDir(), Workers: 1, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	return app
}

// numberRecords returns records with the numbers 0 to n-1 as keys and values.
func numberRecords(topic string, n, partitions int) []*kgo.Record {
	records := make([]*kgo.Record, n)
	for i := range records {
		text := strconv.AppendInt(nil, int64(i), 10)
		records[i] = &kgo.Record{Topic: topic, Partition: int32(i % partitions), Key: text, Value: text}
	}
	return records
}

// receive verifies the next n results by their keys, and returns when the first one arrived.
func (b bench) receive(n int, want func(key int) int) (first time.Time) {
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute) // -timeout does not apply to benchmarks
	defer cancel()
	for n > 0 {
		fetches := b.results.PollFetches(ctx)
		require.NoError(b, fetches.Err())
		for r := range fetches.RecordsAll() {
			if n--; first.IsZero() {
				first = time.Now()
			}
			if key, err := strconv.Atoi(string(r.Key)); err != nil || string(r.Value) != strconv.Itoa(want(key)) {
				b.Fatalf("wrong result %s=%s", r.Key, r.Value)
			}
		}
	}
	require.Zero(b, n, "too many results")
	return first
}

// A rowReader emits what read returns for each value.
type rowReader struct {
	rows *state.Global[string, int]
	read func(rows *state.Global[string, int], value int) int
}

func (p rowReader) Process(ctx *stream.Context[int], r stream.Record[string, int]) error {
	ctx.Emit(p.read(p.rows, r.Value))
	return nil
}

func sumOfRows(rows *state.Global[string, int], _ int) (sum int) {
	for _, row := range rows.All() {
		sum += row
	}
	return sum
}

// BenchmarkGlobalTable times records from their producer to their consumer, once the table is loaded. Each record reads one row or all.
func BenchmarkGlobalTable(b *testing.B) {
	for _, rows := range []int{100, 100_000} {
		rowOf := func(value int) int { return value * 7919 % rows }
		keyOf := func(value int) string { return strconv.Itoa(rowOf(value)) }
		get := func(table *state.Global[string, int], value int) int {
			row, _ := table.Get(keyOf(value))
			return row
		}
		for _, c := range []struct {
			name           string
			records, reads int                                       // reads is the rows per record
			read           func(*state.Global[string, int], int) int // nil for the join
			want           func(int) int
		}{
			{"JoinGlobal", 500_000, 1, nil, rowOf},
			{"Get", 500_000, 1, get, rowOf},
			{"All", 20_000_000 / rows, rows, sumOfRows, func(int) int { return rows * (rows - 1) / 2 }},
		} {
			b.Run(fmt.Sprintf("%s/rows=%d", c.name, rows), func(b *testing.B) {
				w, top := newBench(b, 1), stream.New("bench")
				in, table := top.Stream(numberTopic("in")), top.GlobalTable(numberTopic("rows"))
				if c.read == nil {
					in.JoinGlobal(table, keyOf, func(_, row int) int { return row }).To(numberTopic("out"))
				} else {
					in.Process("read", func(op *stream.Operator) rowReader { return rowReader{op.Global(table), c.read} }).To(numberTopic("out"))
				}
				kafkatest.Produce(b, w.addrs, append(numberRecords("rows", rows, 1), numberRecords("in", 1, 1)...)...)
				apptest.Start(b, w.build(top).Run)
				w.receive(1, c.want)
				for b.Loop() {
					kafkatest.Produce(b, w.addrs, numberRecords("in", c.records, 1)...)
					w.receive(c.records, c.want)
				}
				perRecord := float64(b.Elapsed()) / float64(b.N*c.records)
				b.ReportMetric(perRecord, "ns/record")
				b.ReportMetric(perRecord/float64(c.reads), "ns/row")
			})
		}
	}
}

// BenchmarkDatabaseSink times a bounded run, including its start and stop, that copies a backlog into an in-memory database.
func BenchmarkDatabaseSink(b *testing.B) {
	for _, n := range []int{10_000, 1_000_000} {
		for _, opts := range [][]stream.IntoOption{nil, {stream.Batches(100_000, 30*time.Second)}} {
			b.Run(fmt.Sprintf("records=%d/batches=%t", n, opts != nil), func(b *testing.B) {
				writes := 0
				for b.Loop() {
					b.StopTimer()
					w, top, db := newBench(b, 1), stream.New("bench"), streamtest.NewDatabase[string, int]()
					db.After = func([]stream.Record[string, int]) error { writes++; return nil }
					top.Stream(numberTopic("in")).Into("copy", db, opts...)
					kafkatest.Produce(b, w.addrs, numberRecords("in", n, 1)...)
					b.StartTimer()
					require.NoError(b, w.build(top).RunUntilEnd(b.Context()))
					b.StopTimer()
					stored := db.Records()
					require.Equal(b, n, len(stored))
					for i, r := range stored {
						if r.Value != i {
							b.Fatalf("record %d has the value %d", i, r.Value)
						}
					}
					b.StartTimer()
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/record")
				b.ReportMetric(float64(writes)/float64(b.N), "writes/op")
			})
		}
	}
}

// BenchmarkPauseAndResume times Pause, and the wait from the call of Resume to the first and the last result. Each partition has a task
// with a state store, and receives one record during the pause.
func BenchmarkPauseAndResume(b *testing.B) {
	for _, partitions := range []int{4, 256} {
		b.Run(fmt.Sprint("partitions=", partitions), func(b *testing.B) {
			w, top := newBench(b, partitions), stream.New("bench")
			top.Stream(numberTopic("in")).GroupByKey().Count("counts").Updates().To(stream.NewTopic("out", serde.String, serde.JSON[int64]()))
			app, rounds := w.build(top), 0
			send := func() {
				rounds++
				kafkatest.Produce(b, w.addrs, numberRecords("in", partitions, partitions)...)
			}
			count := func(int) int { return rounds }
			send()
			apptest.Start(b, app.Run)
			w.receive(partitions, count)
			var pausing, toFirst, toLast time.Duration
			for b.Loop() {
				began := time.Now()
				require.NoError(b, app.Pause(b.Context()))
				pausing += time.Since(began)
				send()
				began = time.Now()
				require.NoError(b, app.Resume(b.Context()))
				toFirst += w.receive(partitions, count).Sub(began)
				toLast += time.Since(began)
			}
			for unit, d := range map[string]time.Duration{"pause-ms": pausing, "first-result-ms": toFirst, "last-result-ms": toLast} {
				b.ReportMetric(d.Seconds()*1000/float64(b.N), unit)
			}
		})
	}
}
