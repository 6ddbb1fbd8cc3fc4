package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
)

// In the fixture, the table has no guard yet. Customers 1 and 2 have a credit of 1.00, from partitions 0 and 1 and positions 1 and 2.
func TestDebeziumTableOfAnEarlierVersionFollowsLaterMigrations(t *testing.T) {
	dir, addrs := openFixture(t, "testdata/c6150998-credits.tar.gz")
	dir = filepath.Join(dir, "state")
	scale := 2
	send := func(partition int32, id, lsn int, credit string) {
		const event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"credit","name":"org.apache.kafka.connect.data.Decimal",` +
			`"parameters":{"scale":"%d"}}]}]},"payload":{"op":"u","after":{"credit":%q},"source":{"lsn":%d}}}`
		kafkatest.Produce(t, addrs, &kgo.Record{
			Topic: "customers", Partition: partition, Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: fmt.Appendf(nil, event, scale, credit, lsn),
		})
	}
	const one, twelveAndAHalf = "ZA==", "BOI="
	require.NoError(t, checkTotal(t, addrs, "2"))
	for _, next := range []func(){func() { send(1, 1, 4, twelveAndAHalf) }, func() { send(0, 1, 3, one) }} {
		next()
		log, err := run(t, addrs, credits.Topology(), dir)
		require.NoError(t, err, log)
		require.NoError(t, checkTotal(t, addrs, "13.5"))
	}

	scale = 4
	send(1, 1, 7, "AehI") // 12.5000
	_, err := run(t, addrs, credits.Topology(), dir)
	require.ErrorContains(t, err, "column credit has changed from scale 2 to scale 4")
	require.NoError(t, checkTotal(t, addrs, "13.5"))
}

// checkTotal returns an error unless the last result of the job in package credits is want.
func checkTotal(t *testing.T, addrs []string, want string) error {
	var got string
	for _, r := range kafkatest.ReadAll(t, addrs, "total", kgo.ReadCommitted())[0] {
		got = string(r.Value)
	}
	if got != want {
		return fmt.Errorf("the total is %q, want %s", got, want)
	}
	return nil
}
