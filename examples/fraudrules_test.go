package examples_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/fraudrules"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestFraudRules(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		// A payment that is reprocessed after a crash would see the newer rules, so each one is committed.
		d := streamtest.New(t, fraudrules.Topology(), vary, streamtest.CommitEvery(1))
		pay := func(minute int, payer, payee string, cents int64) map[fraudrules.Group]int64 {
			payment := fraudrules.Payment{ID: payer + "-" + payee, Payer: payer, Payee: payee, Cents: cents}
			d.Send(fraudrules.Payments, payment.ID, payment, noon.Add(time.Duration(minute)*time.Minute))
			sums := map[fraudrules.Group]int64{}
			for _, alert := range d.Received(fraudrules.Alerts) {
				require.Equal(t, payment.ID, alert.Value.Payment)
				require.NotContains(t, sums, alert.Key)
				sums[alert.Key] = alert.Value.Cents
			}
			return sums
		}
		spender, mule := fraudrules.Group{Rule: "spender", Payer: "ann"}, fraudrules.Group{Rule: "mule", Payee: "max"}
		require.Empty(t, pay(0, "ann", "max", 5000), "there is no rule yet")

		d.Send(fraudrules.Rules, "spender", fraudrules.Rule{ByPayer: true, Minutes: 10, MaxCents: 100}, noon)
		require.Empty(t, pay(1, "ann", "max", 60))
		require.Empty(t, pay(2, "bob", "max", 60))
		require.Equal(t, map[fraudrules.Group]int64{spender: 110}, pay(3, "ann", "eve", 50))
		require.Empty(t, pay(20, "ann", "max", 10), "the earlier payments are more than 10 minutes old")

		d.Send(fraudrules.Rules, "spender", fraudrules.Rule{ByPayer: true, Minutes: 60, MaxCents: 100}, noon)
		d.Send(fraudrules.Rules, "mule", fraudrules.Rule{ByPayee: true, Minutes: 10, MaxCents: 30}, noon)
		d.SendBytes(fraudrules.Rules.Name, 0, []byte("typo"), []byte("{"), noon)
		require.Empty(t, pay(21, "bob", "max", 20))
		require.Equal(t, map[fraudrules.Group]int64{spender: 140, mule: 40}, pay(22, "ann", "max", 20))

		d.SendRecord(fraudrules.Rules, stream.Record[string, fraudrules.Rule]{Key: "spender", Deleted: true, Time: noon})
		require.Equal(t, map[fraudrules.Group]int64{mule: 41}, pay(23, "ann", "max", 1))
	})
}
