//go:build unix

package upgrade

import (
	"cmp"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/suite/upgrade/deposits"
	"github.com/weirstream/weir/stream"
)

// In a rolling upgrade, a task can move between the versions several times. The earlier one must drop the mark of each row that it writes.
func TestGroupedTableMovesBetweenVersions(t *testing.T) {
	tier.Integration(t, "builds a program with an earlier version")
	addrs, dir := kafkatest.Fake(t).ListenAddrs(), t.TempDir()
	for _, topic := range []string{"accounts", "copies", "totals"} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	set := func(account, cents string) {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "accounts", Key: []byte(account), Value: []byte(cents)})
	}
	binary := build(t, cmp.Or(*release, "4587dafa"), "deposits/instance")
	runOld := func(totals string) {
		old := streamruntest.Launch(t, exec.Command(binary, "-brokers", addrs[0], "-state-dir", dir, "-workers", "1"))
		awaitValues(t, addrs, "totals", totals)
		require.NoError(t, old.Stop(t, syscall.SIGTERM))
	}
	runNew := func(totals string) {
		log := &apptest.Log{}
		log.ShowOnFailure(t)
		app, err := deposits.Topology().Build(stream.Config{Brokers: addrs, StateDir: dir, Workers: 1, Logger: log.Logger()})
		require.NoError(t, err)
		defer apptest.Start(t, app.Run).Stop()
		awaitValues(t, addrs, "totals", totals)
	}
	set("bob", "50")
	set("ann", "1000")
	runOld("[1000]")
	set("bob", "200")
	runNew("[1000 1200]")
	set("bob", "60")
	runOld("[1000 1200 1000]")
	set("bob", "300")
	runNew("[1000 1200 1000 1300]")
	for _, topic := range []string{"copies", "totals"} {
		for _, r := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted())[0] {
			require.Empty(t, r.Headers, topic)
		}
	}
}
