//go:build unix

package upgrade

import (
	"cmp"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/prices"
	"github.com/weirstream/weir/stream"
)

// The inventory stores which inputs drive each watermark, and this version derives others from the same code than the releases do.
func TestJobWhoseTableBecomesLookupOnlyRollsAndBackfills(t *testing.T) {
	tier.Integration(t, "builds a program with an earlier version")
	addrs := kafkatest.Fake(t).ListenAddrs()
	for _, topic := range []string{"prices", "sales", "revenue", "audit"} {
		kafkatest.CreateTopic(t, addrs, topic, 2, map[string]string{"retention.ms": "-1"})
	}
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
	send("prices", 10, 1)
	send("prices", 100, 61)
	send("sales", 1, 2)
	send("sales", 2, 62)
	send("sales", 3, 122)
	old := streamruntest.Launch(t, exec.Command(build(t, cmp.Or(*release, "c6150998"), "prices/instance"),
		"-brokers", addrs[0], "-state-dir", t.TempDir(), "-workers", "1"))
	old.AwaitCommitted(t, addrs, prices.App, "sales", 6)
	awaitValues(t, addrs, "revenue", "[10]", "[10]") // the quiet table keeps the second minute open

	audited := func() *stream.Topology {
		top := prices.Topology("revenue", "audit")
		top.Backfill("audit", 1)
		return top
	}
	_, err := deploy.Run(t.Context(), commandJob(t, addrs, audited(), io.Discard), deploy.Options{Dest: t.TempDir()})
	require.ErrorAs(t, err, new(*inventory.RefusedError))
	require.ErrorContains(t, err, "version of Weir")

	rolled := start(prices.Topology("revenue"))
	awaitValues(t, addrs, "revenue", "[10 200]", "[10]") // each version runs one task
	require.NoError(t, old.Stop(t, syscall.SIGTERM))
	awaitValues(t, addrs, "revenue", "[10 200]", "[10 200]")

	_, err = deploy.Run(t.Context(), commandJob(t, addrs, audited(), io.Discard), deploy.Options{Dest: t.TempDir()})
	require.NoError(t, err)
	rolled.Stop()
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
