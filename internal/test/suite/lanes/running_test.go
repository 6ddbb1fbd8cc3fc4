package lanes

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/spill"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// smallDisk fails when its space is used up.
type smallDisk struct {
	spill.File
	space *atomic.Int64
}

func (d smallDisk) WriteAt(b []byte, at int64) (int, error) {
	if at+int64(len(b)) > d.space.Load() {
		return 0, syscall.ENOSPC
	}
	return d.File.WriteAt(b, at)
}

func TestFullDiskStopsTheInstanceAndLosesNothing(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		var space atomic.Int64
		space.Store(200 << 10)
		hooks.Override(&f.config, hooks.Replacements{
			QueueBytes: 64 << 10, SpillFile: func(file spill.File) spill.File { return smallDisk{file, &space} },
		})
		f.padding = 1000
		f.produce(1000, alternating)
		f.stopAt.Store(101)
		err := f.start().Wait()
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.ErrorContains(t, err, "the disk is full: free some space")
		require.ErrorContains(t, err, f.config.StateDir)

		space.Store(1 << 30)
		f.start()
		f.awaitMetric("spill_file_bytes", 400_000)
		f.stopAt.Store(0)
		require.Equal(t, inOrder(1000), f.awaitOutput(1000))
		f.awaitMetric("spilled_bytes_total", 400_000)
	})
}

// Partition 1 has a tenth of the records, and starts first. Unless it is deferred, all of those wait in lanes.
func TestSparseWriterDoesNotRunAhead(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		const last = 100_000
		f := newFixture(t)
		f.config.FetchMaxBytes = 4 << 10
		hooks.Override(&f.config, hooks.Replacements{QueueBytes: 1 << 20})
		var dense, lead atomic.Int64
		denseBegins := time.Now().Add(500 * time.Millisecond)
		f.stops = func(n int64) bool {
			if n == 1 && time.Now().Before(denseBegins) {
				return true
			}
			if n%10 != 0 {
				dense.Store(n)
			}
			lead.Store(max(lead.Load(), n-dense.Load()))
			return false
		}
		f.produce(last, func(n int64) int32 { return int32(1 - min(n%10, 1)) })
		require.NoError(t, f.newApp().RunUntilEnd(t.Context()))
		require.Equal(t, inOrder(last), f.awaitOutput(last))
		require.Less(t, lead.Load(), int64(last/2))
	})
}

func TestLagAndQueriesCountWaitingRecordsAsUnprocessed(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		f.startSkewed()
		f.awaitMetric("lag_records", 50+51)
		get := func(timeout time.Duration) (string, error) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			n, _, err := f.app.Store(f.latest).After(stream.Origin{Topic: "in", Offset: 99}).Get(ctx, keyOf(200))
			return n, err
		}
		_, err := get(time.Second)
		require.ErrorContains(t, err, "has not been processed yet")
		f.stopAt.Store(0)
		n, err := get(deadline)
		require.NoError(t, err)
		require.Equal(t, "200", n)
	})
}

// A copy with the original's stamp would rank below the cut, and could be taken for processed.
func TestRedriveIntoOrderedTopic(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		f.rejects.Store(7)
		f.produce(20, alternating)
		f.start()
		f.awaitOutput(19)
		f.rejects.Store(0)
		letters, err := dlq.Open(t.Context(), kafkatest.NewClient(t, f.addrs), "failed")
		require.NoError(t, err)
		require.NoError(t, letters.Each(t.Context(), func(l *dlq.Letter) error {
			r, err := letters.Redrive(l)
			require.NoError(t, err)
			require.Equal(t, []string{rekeyed, "w"}, []string{r.Topic, r.Headers[0].Key})
			f.send(r)
			return nil
		}))
		f.requireEachOnce(20)
		f.awaitMetric("records_out_of_order_total", 1)
	})
}

func TestOrderWaitOrdersLiveLookup(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		kafkatest.CreateTopic(t, f.addrs, "rows", 2, nil)
		top := stream.New(app)
		rekey := func(topic string) stream.Stream[string, string] {
			return top.Stream(stream.NewTopic(topic, serde.String, serde.String)).SelectKey(stream.Identity[string]).Repartition("by-" + topic)
		}
		rekey("in").JoinTable(rekey("rows").ToTable("table"), func(_, row string) string { return row }).
			To(stream.NewTopic("out", serde.String, serde.String))
		f.config.OrderWait = 3 * time.Second
		built, err := top.Build(f.config)
		require.NoError(t, err)
		apptest.Start(t, built.Run)
		kafkatest.Eventually(t, deadline, built.Ready)

		rowTime := time.Now()
		f.send(&kgo.Record{Topic: "in", Value: []byte("missing")}, &kgo.Record{Topic: "in", Value: []byte("a")})
		<-time.After(time.Second) // simulated: the row's way to Kafka
		f.send(&kgo.Record{Topic: "rows", Value: []byte("a"), Timestamp: rowTime})
		require.Equal(t, map[string][]string{"a": {"a"}}, f.awaitOutput(1))
		f.awaitMetric("lookup_misses_total", 1)
		for name, want := range map[string]float64{"records_out_of_order_total": 0, "order_wait_seconds": 3, "repartition_format": 2} {
			require.Equal(t, want, f.metric(name), name)
		}
	})
}

func TestTaskReportNamesTheAwaitedWriter(t *testing.T) {
	f := newFixture(t)
	f.config.Queries = kafkatest.ReservedAddress(t)
	f.startSkewed()
	response, err := http.Get("http://" + f.config.Queries + activity.Path)
	require.NoError(t, err)
	defer response.Body.Close()
	var group activity.Group
	require.NoError(t, json.NewDecoder(response.Body).Decode(&group))
	tasks := group.Instances[0].Tasks
	reader := tasks[slices.IndexFunc(tasks, func(t activity.Task) bool { return t.Task == "1_0" })]
	require.Equal(t, &activity.Writer{Task: "0_1", Topic: rekeyed}, reader.Awaits)
}
