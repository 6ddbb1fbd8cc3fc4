package task_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/dataflow/task/tasktest"
	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// aTask decodes records, changes a byte, and writes them.
func aTask(b *testing.B) (*task.Task, []string) {
	b.Helper()
	top := stream.New("copy")
	top.Stream(stream.NewTopic("in", serde.Bytes, serde.Bytes)).
		Map(func(v []byte) []byte { v[0]++; return v }).
		To(stream.NewTopic("out", serde.Bytes, serde.Bytes))
	plan, err := hooks.PlanOf(top, "")
	require.NoError(b, err)
	return tasktest.New(b, plan, "in"), plan.Names
}

// scrape gathers and encodes all metrics, like a Prometheus scrape.
func scrape(b *testing.B, reg *prometheus.Registry, w io.Writer) {
	families, err := reg.Gather()
	if err != nil {
		b.Error(err)
	}
	encoder := expfmt.NewEncoder(w, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, f := range families {
		if err := encoder.Encode(f); err != nil {
			b.Error(err)
		}
	}
}

// BenchmarkScrape measures the effect of scrapes on processing. It runs slices of 50,000 records through a task with
// all worker metrics, and scrapes concurrently during every second slice: about 100 times per second, or 1,500 times
// Prometheus's default rate. It reports the median with and without scrapes; interleaving cancels out background load.
func BenchmarkScrape(b *testing.B) {
	b.Run("beside", func(b *testing.B) {
		reg := prometheus.NewRegistry()
		app, err := metrics.New(reg, "copy", "i")
		require.NoError(b, err)
		t, names := aTask(b)
		w := app.Worker("i.0", names)
		list, took := records(), [2][]float64{}
		var wait sync.WaitGroup
		n := int64(0)
		b.ReportAllocs()
		for b.Loop() {
			for kind := range took {
				if kind == 1 {
					wait.Go(func() { scrape(b, reg, io.Discard) })
				}
				began := time.Now()
				n = slice(b, t, w, list, n)
				took[kind] = append(took[kind], float64(time.Since(began).Nanoseconds())/sliceSize)
				wait.Wait()
			}
		}
		for kind, name := range []string{"alone-ns/record", "scraped-ns/record"} {
			slices.Sort(took[kind])
			b.ReportMetric(took[kind][len(took[kind])/2], name)
		}
	})
	b.Run("one", func(b *testing.B) {
		reg := prometheus.NewRegistry()
		app, err := metrics.New(reg, "copy", "i")
		require.NoError(b, err)
		t, names := aTask(b)
		w := app.Worker("i.0", names)
		slice(b, t, w, records(), 0)
		var text strings.Builder
		for b.Loop() {
			text.Reset()
			scrape(b, reg, &text)
		}
		require.Contains(b, text.String(), `weir_records_in_total{app="copy",instance_id="i",topic="in"}`)
	})
}

const batchSize = 1_000 // same as a worker's

func records() []*kgo.Record {
	list := make([]*kgo.Record, batchSize)
	for i := range list {
		list[i] = &kgo.Record{Topic: "in", Key: fmt.Append(nil, "key-", i), Value: make([]byte, 100), Timestamp: time.UnixMilli(1_000)}
	}
	return list
}

const sliceSize = 50 * batchSize

// slice processes sliceSize records, records a commit, and returns the next offset.
func slice(b *testing.B, t *task.Task, w *metrics.Worker, list []*kgo.Record, offset int64) int64 {
	for range sliceSize / batchSize {
		batch(b, t, w, list, offset)
		offset += batchSize
	}
	w.Written(map[string]int64{"out": sliceSize})
	w.Committed(time.Millisecond)
	w.Count(t)
	w.Observe([]*task.Task{t})
	return offset
}

func batch(b *testing.B, t *task.Task, w *metrics.Worker, list []*kgo.Record, offset int64) {
	for i, r := range list {
		r.Offset = offset + int64(i)
	}
	t.Add("in", list, offset+batchSize)
	began, before := time.Now(), t.Read()
	if _, err := t.Step(batchSize); err != nil {
		b.Fatal(err)
	}
	if n := t.Read() - before; n != batchSize {
		b.Fatalf("%d records were processed", n)
	}
	w.Processed(batchSize, time.Since(began))
}
