package examples_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/fraud"
	"github.com/weirstream/weir/streamtest"
)

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// Variants checks that restarts and failures do not change the results.
func TestFraud(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		d := streamtest.New(t, fraud.Topology(), vary)
		pay := func(id, card string, cents int64, after time.Duration) {
			d.Send(fraud.Payments, id, fraud.Payment{ID: id, Card: card, Cents: cents}, noon.Add(after))
		}
		pay("1", "stolen", 50, 0)
		pay("1", "stolen", 50, time.Second) // duplicate
		pay("2", "honest", 60_000, 2*time.Second)
		pay("3", "tried", 99, 5*time.Second)
		pay("4", "tried", 98, 6*time.Second)
		pay("5", "stolen", 50_000, 59*time.Second)
		pay("6", "tried", 97, 60*time.Second)
		pay("7", "stolen", 80_000, 74*time.Second) // more than a minute after its test
		require.Equal(t, []fraud.Alert{{Payment: "5", Test: "1"}}, d.Values(fraud.Alerts))
		require.Empty(t, d.Values(fraud.Watched), "the watermark is 10 s behind")
		pay("8", "honest", 1, 2*time.Minute)
		require.Equal(t, []fraud.Tried{{Tests: 3, Since: noon.Add(5 * time.Second)}}, d.Values(fraud.Watched))
		require.Equal(t, map[streamtest.Drop]int64{{Operator: "seen", Reason: "duplicate"}: 1}, d.Drops())
	})
}
