package brokers

import (
	"crypto/rand"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// fetchedRecords counts the records that a job's clients decode, including those that they discard.
type fetchedRecords struct{ atomic.Int64 }

func (f *fetchedRecords) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	f.Add(int64(m.NumRecords))
}

// backlogTopic returns a new topic whose records are spread evenly over the hour before end. Their key is their partition.
func backlogTopic(t *testing.T, addrs []string, partitions int32, each, valueBytes int, end time.Time) stream.Topic[string, string] {
	name, value := "backlog-"+rand.Text(), make([]byte, valueBytes)
	kafkatest.CreateTopic(t, addrs, name, partitions, nil)
	cl := kafkatest.NewClient(t, addrs,
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(), kgo.ProducerBatchMaxBytes(16<<10))
	first := kgo.AbortingFirstErrPromise(cl)
	for i := range each {
		at := end.Add(-time.Hour / time.Duration(each) * time.Duration(each-i))
		for p := range partitions {
			key := strconv.AppendInt(nil, int64(p), 10)
			cl.Produce(t.Context(), &kgo.Record{Topic: name, Partition: p, Key: key, Value: value, Timestamp: at}, first.Promise())
		}
	}
	require.NoError(t, first.Err())
	return stream.NewTopic(name, serde.String, serde.String)
}

// Each task merges two inputs by event time, so it keeps the records of one while it waits for the other. The embedded broker would
// ignore the size limit of a response. The test measures the heap of the process, so it must not run in parallel with others.
func TestWaitingTasksShareTheFetchBuffer(t *testing.T) {
	const partitions, limit = 32, 64 << 20
	addrs := kafkatest.Shared(t).Addrs()
	for name, c := range map[string]struct{ left, right, valueBytes int }{
		"small records": {30_000, 30_000, 4},
		"large records": {2_000, 1_500, 1000},
		"sparse input":  {3_000, 100, 1000},
	} {
		t.Run(name, func(t *testing.T) {
			top, now := stream.New("merge-"+rand.Text()), time.Now()
			left := top.Stream(backlogTopic(t, addrs, partitions, c.left, c.valueBytes, now))
			right := top.Stream(backlogTopic(t, addrs, partitions, c.right, c.valueBytes, now))
			var fetched fetchedRecords
			var processed, outOfOrder, peak, fetchedAtHalf int64
			total, latest := int64(partitions*(c.left+c.right)), map[string]time.Time{}
			left.Merge(right).FilterRecord(func(r stream.Record[string, string]) bool {
				if r.Time.Before(latest[r.Key]) {
					outOfOrder++
				}
				if latest[r.Key], processed = r.Time, processed+1; processed%(total/20) == 1 {
					peak = max(peak, proc.LiveHeap())
				} else if processed == total/2 { // the start of each task has discarded fetches too
					fetchedAtHalf = fetched.Load()
				}
				return false
			}).To(backlogTopic(t, addrs, 1, 0, 0, now))
			app, err := top.Build(stream.Config{
				Brokers: addrs, Workers: 1, MemoryLimit: limit, Client: []kgo.Opt{kgo.WithHooks(&fetched)}, Logger: slog.New(slog.DiscardHandler),
			})
			require.NoError(t, err)
			before := proc.LiveHeap()
			require.NoError(t, app.RunUntilEnd(t.Context()))
			fetchesPerRecord := float64(fetched.Load()-fetchedAtHalf) / float64(total/2)
			t.Logf("%d MiB, %.2f fetches per record", (peak-before)>>20, fetchesPerRecord)
			require.Equal(t, total, processed)
			require.Zero(t, outOfOrder)
			require.Less(t, peak-before, int64(limit/2), "the other half is for garbage")
			require.Less(t, fetchesPerRecord, 2.0, "pauses discard too much")
		})
	}
}
