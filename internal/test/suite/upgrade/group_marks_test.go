package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/deposits"
)

// In the fixture, no row has the hash of its group. Ann has 1000 cents, and Bob's 50 are in no group.
func TestGroupedTableOfAnEarlierVersionRetractsItsRows(t *testing.T) {
	dir, addrs := openFixture(t, "testdata/c6150998-deposits.tar.gz")
	for _, change := range []struct{ account, cents, totals string }{
		{"bob", "200", "[1000 1200]"}, {"ann", "60", "[1000 1200 200]"}, {"bob", "300", "[1000 1200 200 300]"},
	} {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "accounts", Key: []byte(change.account), Value: []byte(change.cents)})
		log, err := run(t, addrs, deposits.Topology(), filepath.Join(dir, "state"))
		require.NoError(t, err, log)
		awaitValues(t, addrs, "totals", change.totals)
	}
	for _, topic := range []string{"copies", "totals"} {
		for _, r := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted())[0] {
			require.Empty(t, r.Headers, topic)
		}
	}
}
