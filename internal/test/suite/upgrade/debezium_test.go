//go:build unix

package upgrade

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/credits"
	"github.com/weirstream/weir/stream"
)

func TestDebeziumTableKeepsItsRowsAndFollowsLaterMigrations(t *testing.T) {
	tier.Integration(t, "builds a program with an earlier version")
	addrs, dir := kafkatest.Fake(t).ListenAddrs(), t.TempDir()
	kafkatest.CreateTopic(t, addrs, "customers", 2, nil)
	kafkatest.CreateTopic(t, addrs, "total", 1, nil)
	scale := 2
	send := func(partition int32, id, lsn int, credit string) {
		const event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"credit","name":"org.apache.kafka.connect.data.Decimal",` +
			`"parameters":{"scale":"%d"}}]}]},"payload":{"op":"u","after":{"credit":%q},"source":{"lsn":%d}}}`
		kafkatest.Produce(t, addrs, &kgo.Record{
			Topic: "customers", Partition: partition, Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: fmt.Appendf(nil, event, scale, credit, lsn),
		})
	}
	checkTotal := func(want string) error {
		var got string
		for _, r := range kafkatest.ReadAll(t, addrs, "total", kgo.ReadCommitted())[0] {
			got = string(r.Value)
		}
		if got != want {
			return fmt.Errorf("the total is %q, want %s", got, want)
		}
		return nil
	}
	const one, twelveAndAHalf = "ZA==", "BOI="
	send(0, 1, 1, one)
	send(1, 2, 2, one)
	program := build(t, "c6150998", "credits/instance")
	runOld := func(total, dropState string) {
		cmd := exec.Command(program, "-brokers", addrs[0], "-state-dir", dir, "-workers", "1", "-drop-state", dropState)
		old := streamruntest.Launch(t, cmd)
		kafkatest.Eventually(t, time.Minute, func() error { return checkTotal(total) })
		require.NoError(t, old.Stop(t, syscall.SIGTERM))
	}
	runOld("2", "")

	for _, next := range []func(){func() { send(1, 1, 4, twelveAndAHalf) }, func() { send(0, 1, 3, one) }} {
		next()
		log, err := run(t, addrs, credits.Topology(), dir, func(c *stream.Config) { c.RepartitionFormat = 1 }) // for going back
		require.NoError(t, err, log)
		require.NoError(t, checkTotal("13.5"))
	}

	send(1, 2, 5, twelveAndAHalf)
	runOld("25", "customers-newest")
	send(1, 1, 6, one)
	log, err := run(t, addrs, credits.Topology(), dir, func(c *stream.Config) { c.DropState = []string{"customers-newest"} })
	require.NoError(t, err, log)

	scale = 4
	send(1, 1, 7, "AehI") // 12.5000
	_, err = run(t, addrs, credits.Topology(), dir)
	require.ErrorContains(t, err, "column credit has changed from scale 2 to scale 4")
	require.NoError(t, checkTotal("13.5"))
}
