package upgrade

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/prices"
	"github.com/weirstream/weir/stream"
)

// The inventory stores which inputs drive each watermark, and this version derives others from the same code than c6150998 does.
// In the fixture, each product has the prices 10 and 100 from seconds 1 and 61, and has sold 1, 2 and 3 in seconds 2, 62 and 122.
func TestJobWhoseTableBecomesLookupOnlyContinuesAndBackfills(t *testing.T) {
	_, addrs := openFixture(t, "testdata/c6150998-prices.tar.gz")
	send := func(topic string, value int, second int64) {
		var records []*kgo.Record
		for _, product := range []string{"a", "d"} { // one in each partition
			r := &kgo.Record{Topic: topic, Key: []byte(product), Value: fmt.Append(nil, value), Timestamp: time.Unix(second, 0)}
			records = append(records, r)
		}
		produce(t, addrs, records)
	}
	start := func(top *stream.Topology) *apptest.Run {
		log := &apptest.Log{}
		log.ShowOnFailure(t)
		app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1, Logger: log.Logger()})
		require.NoError(t, err)
		return apptest.Start(t, app.Run)
	}
	awaitValues(t, addrs, "revenue", "[10]", "[10]") // the quiet table keeps the second minute open

	audited := func() *stream.Topology {
		top := prices.Topology("revenue", "audit")
		top.Backfill("audit", 1)
		return top
	}
	_, err := deploy.Run(t.Context(), commandJob(t, addrs, audited(), io.Discard), deploy.Options{Dest: t.TempDir()})
	require.ErrorAs(t, err, new(*inventory.RefusedError))
	require.ErrorContains(t, err, "version of Weir")

	upgraded := start(prices.Topology("revenue"))
	awaitValues(t, addrs, "revenue", "[10 200]", "[10 200]")

	_, err = deploy.Run(t.Context(), commandJob(t, addrs, audited(), io.Discard), deploy.Options{Dest: t.TempDir()})
	require.NoError(t, err)
	upgraded.Stop()
	start(audited())
	send("sales", 4, 182)
	awaitValues(t, addrs, "revenue", "[10 200 300]", "[10 200 300]")
	awaitValues(t, addrs, "audit", "[10 200 300]", "[10 200 300]")
}

// awaitValues waits until the partitions of a topic have the lists of values in want, which is sorted.
func awaitValues(t *testing.T, addrs []string, topic string, want ...string) {
	t.Helper()
	kafkatest.Eventually(t, time.Minute, func() error {
		var got []string
		for _, partition := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted()) {
			var values []string
			for _, r := range partition {
				values = append(values, string(r.Value))
			}
			got = append(got, fmt.Sprint(values))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("topic %s has %v, want %v", topic, got, want)
		}
		return nil
	})
}
