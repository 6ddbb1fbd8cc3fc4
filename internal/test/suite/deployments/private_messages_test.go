package deployments

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/stream"
)

const privateKey, privateCents = "annabel", "7654321"

func requireNoData(t *testing.T, text string) {
	t.Helper()
	require.NotContains(t, text, privateKey)
	require.NotContains(t, text, privateCents)
}

// failingBalances has a function that names the record in its error, if it fails.
func failingBalances(policy stream.ErrorPolicy, fails bool) release {
	return func(top *stream.Topology) {
		bookBalances(top, top.Stream(topic("in"), stream.OnError(policy)).TryMapRecord(func(r stream.Record[string, int64]) (int64, error) {
			if fails {
				return 0, fmt.Errorf("no rate for %d of %q", r.Value, r.Key)
			}
			return r.Value, nil
		}))
	}
}

func TestFailedBackfillShowsNoData(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(failingBalances(stream.Fail(), false))
		w.send("in", 0, privateKey+"="+privateCents)
		w.settle()
		_, err := w.try(failingBalances(stream.Fail(), true).backfill("balances", 1), deploy.Options{})
		require.ErrorContains(t, err, "no rate")
		requireNoData(t, redact.Text(err))
		requireNoData(t, w.log.String())
	})
}

// A deployment converts the rows as a restore does.
func TestFailedConversionOfARowShowsNoData(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, privateKey+"="+privateCents)
		w.settle()
		_, err := w.try(migrated(func(cents int64) (money, error) { return money{}, fmt.Errorf("no rate for %d", cents) }), deploy.Options{})
		require.ErrorContains(t, err, "no rate")
		requireNoData(t, redact.Text(err))
		requireNoData(t, w.log.String())
	})
}
