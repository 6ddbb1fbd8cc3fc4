package stream_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/aggregate/sketch"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func queryOverHTTP(t *testing.T, app *stream.App, path string) string {
	w := httptest.NewRecorder()
	app.QueryHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path+"&wait=30s", nil))
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	return w.Body.String()
}

func TestQueriesWithCRC32Producer(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 4, nil)
	var records []*kgo.Record
	for i := range 2000 {
		key := fmt.Append(nil, "k", i)
		records = append(records, &kgo.Record{Topic: "in", Partition: int32(crc32.ChecksumIEEE(key) % 4), Key: key, Value: key})
	}
	kafkatest.Produce(t, addrs, records...)
	last := make([]stream.Origin, 4)
	for _, r := range records {
		last[r.Partition] = stream.Origin{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}
	}
	top := stream.New("app")
	table := top.Table(stream.NewTopic("in", serde.String, serde.String)).Queried()
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1})
	require.NoError(t, err)
	ctx, stop := t.Context(), apptest.Start(t, app.Run).Stop
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, r := range records {
		got, _, err := app.Store(table).After(last...).Get(ctx, string(r.Key))
		require.NoError(t, err)
		require.Equal(t, string(r.Value), got)
	}
	for _, r := range records[:20] {
		require.Contains(t, queryOverHTTP(t, app, "/stores/in/row?key="+string(r.Key)), `"found":true`)
	}
	require.Contains(t, queryOverHTTP(t, app, "/stores/in/row?key=absent"), `"found":false`)
}

// A syncGroupHook is called when the brokers know an assignment and the worker does not yet.
type syncGroupHook func()

func (h syncGroupHook) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.SyncGroup.Int16() {
		h()
	}
}

//weir:race
func TestGetRightAfterRun(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("v")})
	cfg := stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, Instance: "only"}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	expired, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	for range 2 {
		top := stream.New("app")
		table := top.Table(stream.NewTopic("in", serde.String, serde.String)).Queried()
		assigned, signal := context.WithCancel(ctx)
		held, release := context.WithCancel(ctx)
		cfg.Client = []kgo.Opt{kgo.WithHooks(syncGroupHook(func() { signal(); <-held.Done() }))}
		app, err := top.Build(cfg)
		require.NoError(t, err)
		store := app.Store(table).After(stream.Origin{Topic: "in"})
		_, _, err = store.Get(expired, "k")
		require.ErrorIs(t, err, stream.ErrStoreUnavailable)

		stop := apptest.Start(t, app.Run).Stop
		<-assigned.Done()
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		_, _, err = store.Get(brief, "k")
		cancel()
		release()
		require.ErrorIs(t, err, stream.ErrStoreUnavailable)
		got, _, err := store.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, "v", got)
		_, _, err = store.After(stream.Origin{Topic: "other"}).Get(ctx, "k")
		require.ErrorIs(t, err, stream.ErrInvalidQuery)
		_, _, err = app.KeptValue[string, string]("no-processor", "v").Get(ctx, "k")
		require.ErrorIs(t, err, stream.ErrInvalidQuery)

		stop()
		_, _, err = store.Get(ctx, "k")
		require.ErrorIs(t, err, stream.ErrAppStopped)
		require.NotErrorIs(t, err, stream.ErrStoreUnavailable)
	}
}

func TestHTTPRendersNaNAndSketches(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("v")})
	top := stream.New("app")
	source := top.Stream(stream.NewTopic("in", serde.String, serde.String))
	source.Map(func(string) float64 { return math.NaN() }).ToTable("nan").Queried()
	source.GroupByKey().Summarize("distinct", sketch.Distinct(func(v string) string { return v })).Queried()
	source.GroupByKey().Summarize("quantiles", sketch.Distribution(func(string) float64 { return 0 })).Queried()
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1})
	require.NoError(t, err)
	stop := apptest.Start(t, app.Run).Stop
	defer stop()
	kafkatest.Eventually(t, time.Minute, app.Ready)
	for store, want := range map[string]string{
		"nan": `"NaN"`, "distinct": `{"count":1}`, "quantiles": `{"count":1,"max":0,"min":0,"p50":0,"p90":0,"p95":0,"p99":0}`,
	} {
		t.Run(store, func(t *testing.T) {
			require.Contains(t, queryOverHTTP(t, app, "/stores/"+store+"/rows?after=in/0/0"), `"value":`+want)
		})
	}
}
