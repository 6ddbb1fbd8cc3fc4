package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

//weir:race
func TestRecordMetricsMatchInput(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 3, nil)
	kafkatest.CreateTopic(t, addrs, "out", 2, nil)
	kafkatest.CreateTopic(t, addrs, "dead", 1, nil)
	const records, bad = 10_000, 100
	var list []*kgo.Record
	for i := range records {
		r := &kgo.Record{Topic: "in", Partition: int32(i % 3), Key: []byte(fmt.Sprint(i)), Value: []byte(fmt.Sprint(i)), Timestamp: time.Now()}
		if i%(records/bad) == 0 {
			r.Value = []byte("x")
		}
		list = append(list, r)
	}
	top := stream.New("counted")
	top.Stream(stream.NewTopic("in", serde.String, serde.JSON[int]()), stream.OnError(stream.DeadLetter("dead"))).
		Repartition("across").To(stream.NewTopic("out", serde.String, serde.JSON[int]()))
	reg := prometheus.NewRegistry()
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 2, Metrics: reg})
	require.NoError(t, err)
	stop := apptest.Start(t, app.Run).Stop
	values := func() map[string]float64 { // sums over other labels
		families, err := reg.Gather()
		require.NoError(t, err)
		sums := map[string]float64{}
		for _, f := range families {
			for _, m := range f.Metric {
				name := f.GetName()
				for _, l := range m.Label {
					if l.GetName() == "topic" || l.GetName() == "reason" {
						name += " " + l.GetValue()
					}
				}
				sums[name] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
		return sums
	}
	kafkatest.Eventually(t, time.Minute, app.Ready)
	before := values() // the initial rebalance may abort a transaction
	kafkatest.Produce(t, addrs, list...)
	kafkatest.Eventually(t, time.Minute, func() error {
		if v := values(); v["weir_records_out_total out"] < records-bad || v["weir_lag_records in"] > 0 {
			return fmt.Errorf("%v", v)
		}
		return nil
	})
	v := values()
	stop()
	require.EqualValues(t, records, v["weir_records_in_total in"])
	require.EqualValues(t, records-bad, v["weir_records_in_total counted-across-repartition"], "watermark records must not be counted")
	require.EqualValues(t, records-bad, v["weir_records_out_total out"])
	require.EqualValues(t, bad, v["weir_records_out_total dead"])
	require.EqualValues(t, bad, v["weir_dead_letters_total dead"])
	require.EqualValues(t, bad, v["weir_records_dropped_total undecodable"])
	require.GreaterOrEqual(t, v["weir_records_out_total counted-across-repartition"], float64(records-bad))
	require.Positive(t, v["weir_commits_total"])
	require.InDelta(t, v["weir_commits_total"], v["weir_commit_seconds"], 1, "a commit may happen during the scrape")
	require.Positive(t, v["weir_end_to_end_seconds in"])
	require.Positive(t, v["weir_process_seconds"])
	require.Zero(t, v["weir_aborts_total"]-before["weir_aborts_total"])
}
