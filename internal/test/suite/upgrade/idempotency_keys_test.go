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

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/charges"
	"github.com/weirstream/weir/stream"
)

// The instances are static members, whose restarts cause no rebalance by themselves.
func TestCallsKeepTheirKeysInARollingUpgrade(t *testing.T) {
	const partitions = 4
	addrs, binary := kafkatest.Shared(t).Addrs(), build(t, "4587dafa", "charges/instance")
	kafkatest.CreateTopic(t, addrs, charges.In, partitions, nil)
	kafkatest.CreateTopic(t, addrs, charges.Failed, 1, nil)
	startCurrent := func(instance string) {
		log := &apptest.Log{}
		log.ShowOnFailure(t)
		app, err := charges.Topology().Build(stream.Config{
			Brokers: addrs, Instance: instance, Workers: 1, Logger: log.Logger(), StateDir: t.TempDir(),
		})
		require.NoError(t, err)
		apptest.Start(t, app.Run)
		log.Await(t, "task started")
	}
	var letters []*dlq.Letter
	call := func(records ...*kgo.Record) []*dlq.Letter { // returns their dead letters
		before := len(letters)
		kafkatest.Produce(t, addrs, records...)
		kafkatest.Eventually(t, time.Minute, func() error {
			for _, r := range kafkatest.ReadAll(t, addrs, charges.Failed, kgo.ReadCommitted())[0][len(letters):] {
				letters = append(letters, dlq.Parse(r))
			}
			if len(letters) != before+len(records) {
				return fmt.Errorf("%d of %d calls were made", len(letters)-before, len(records))
			}
			return nil
		})
		return letters[before:]
	}
	keysOf := func(letters []*dlq.Letter) map[string]string {
		events := map[string]string{}
		for _, l := range letters {
			events[l.Error] = string(l.Key)
		}
		return events
	}
	copiesOf := func(event string) (records []*kgo.Record) {
		for p := range int32(partitions) {
			headers := []kgo.RecordHeader{{Key: charges.IDHeader, Value: []byte(event)}}
			records = append(records, &kgo.Record{Topic: charges.In, Partition: p, Key: []byte(event), Value: []byte("1"), Headers: headers})
		}
		return records
	}

	released := streamruntest.Launch(t, exec.Command(binary, "-brokers", addrs[0], "-instance", "a", "-workers", "1",
		"-state-dir", t.TempDir()))
	call(copiesOf("released")...)
	startCurrent("b")
	for _, l := range call(copiesOf("mixed")...) {
		require.False(t, flow.HasIdentity(l.Headers), "the two versions would derive different keys")
	}
	require.NoError(t, released.Stop(t, syscall.SIGTERM))
	startCurrent("a")
	kafkatest.Eventually(t, time.Minute, func() error {
		if keys := keysOf(call(copiesOf(fmt.Sprint("upgraded-", len(letters)))...)); len(keys) > 1 {
			return fmt.Errorf("one event has the keys %v", keys)
		}
		return nil
	})

	var redriven []*kgo.Record
	for _, l := range letters {
		redriven = append(redriven, l.Record(charges.Failed))
	}
	want := keysOf(letters)
	require.Equal(t, want, keysOf(call(redriven...)))
}
