package monitor_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/cmd/streamrun/internal/get"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// awaitReport waits until the report of the only instance passes a check.
func (w *world) awaitReport(check func(*assert.CollectT, activity.Instance)) {
	w.t.Helper()
	queries, err := get.NewClient(get.ClientConfig{App: w.app, Admin: kadm.NewClient(kafkatest.NewClient(w.t, w.addrs)), Log: w.t.Output()})
	require.NoError(w.t, err)
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		group, err := queries.Activity(w.t.Context())
		require.NoError(t, err)
		check(t, group.Instances[0])
	}, timeout, 20*time.Millisecond)
}

func TestStatusCountsResultsAndFailedRecords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	w.send(w.payment(0, "ann", 1, 0), w.payment(0, "ann", 1, 0), w.payment(0, "bob", 1, 0),
		&kgo.Record{Topic: w.app + "-payments", Value: []byte("not JSON"), Timestamp: midnight},
		w.payment(0, "eve", 1, 2*time.Hour), w.payment(1, "eve", 1, 2*time.Hour), w.payment(2, "eve", 1, 2*time.Hour),
		w.payment(0, "late", 1, 0))
	w.start("only", nil)
	w.awaitReport(func(t *assert.CollectT, report activity.Instance) {
		require.Equal(t, map[string]int64{w.app + "-out": 2}, report.Status.Output)
		require.Equal(t, []activity.FailedRecords{{Operator: w.app + "-payments", Reason: "undecodable", Count: 1}}, report.Status.Failed)
	})
}

func TestStatusReportsErrorsUnlessStoresAreHidden(t *testing.T) {
	for name, exposed := range map[string][]string{"all stores": nil, "no stores": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "")
			w.send(w.payment(0, "ann", 1, 0))
			cfg := stream.Config{
				Brokers: w.addrs, StateDir: t.TempDir(), Workers: 1, Queries: "127.0.0.1:0", QueriesStores: exposed,
				Logger: slog.New(slog.DiscardHandler),
			}
			failingOnce := func(cause error) *apptest.Run {
				var failed atomic.Bool
				top := stream.New(w.app)
				top.Stream(paymentsOf(w.app)).TryMap(func(p Payment) (int64, error) {
					if !failed.Swap(true) {
						return 0, cause
					}
					return p.Cents, nil
				}).GroupByKey().Reduce("secret-sums", add).Updates().To(outputOf(w.app))
				app, err := top.Build(cfg)
				require.NoError(t, err)
				return apptest.Start(t, app.Run)
			}
			exit := failingOnce(errors.New("secret poison pill")).Wait()
			require.Error(t, exit)
			failingOnce(stream.Temporary(errors.New("secret outage")))

			w.awaitReport(func(t *assert.CollectT, report activity.Instance) {
				status := report.Status
				require.Equal(t, map[string]int64{w.app + "-out": 1}, status.Output)
				require.Equal(t, []int64{1, 1, 0}, []int64{status.Restarts.Count, status.Aborts, status.WorkerRestarts})
				require.Equal(t, activity.ExitFailed, status.Restarts.LastExit)
				require.Contains(t, fmt.Sprint(status.Errors), "transient serde or service error")
				if exposed == nil {
					require.Equal(t, exit.Error(), status.Restarts.LastError)
					require.Contains(t, fmt.Sprint(status.Errors), "secret outage")
					return
				}
				text, err := json.Marshal(report)
				require.NoError(t, err)
				require.NotContains(t, string(text), "secret")
			})
		})
	}
}

func TestStateSizeLeavesOutStandbyReplicas(t *testing.T) {
	tier.Integration(t, "waits for a rebalance and for standby replicas")
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "hourly")
	registry := prometheus.NewRegistry()
	for _, instance := range []string{"a", "b"} {
		w.start(instance, func(c *stream.Config) { c.Standbys, c.CheckpointAge, c.Metrics = 1, 200*time.Millisecond, registry })
	}
	w.awaitMeasuring(2)
	const rows, rowBytes = 300, 4000
	var records []*kgo.Record
	random := rand.NewChaCha8([32]byte{})
	for i := range int32(rows) {
		value := make([]byte, rowBytes)
		_, _ = random.Read(value) // incompressible
		records = append(records, &kgo.Record{Topic: w.app + "-refunds", Partition: i % partitions, Key: fmt.Append(nil, i), Value: value})
	}
	w.send(records...)
	kafkatest.Eventually(t, timeout, func() error {
		families, err := registry.Gather()
		for _, f := range families {
			for _, m := range f.Metric {
				if n := m.GetGauge().GetValue(); f.GetName() == "weir_state_disk_bytes" && n < rows*rowBytes {
					return fmt.Errorf("an instance has %v bytes on disk, and not yet all rows", n)
				}
			}
		}
		return err
	})
	s := w.awaitTop(func(s explain.Summary) bool { return s.StateSize != nil && s.StateSize.Disk >= rows*rowBytes })
	require.InEpsilon(t, rows*rowBytes, s.Stores[0].Size.Disk, 0.2)
}
