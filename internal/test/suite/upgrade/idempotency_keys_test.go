//go:build unix

package upgrade

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/charges"
	"github.com/weirstream/weir/stream"
)

// The instances are static members, whose restarts cause no rebalance by themselves.
func TestCallsAndSagasKeepTheirKeysInARollingUpgrade(t *testing.T) {
	const partitions = 4
	addrs, binary := kafkatest.Shared(t).Addrs(), build(t, "4587dafa", "charges/instance")
	kafkatest.CreateTopic(t, addrs, charges.In, partitions, nil)
	kafkatest.CreateTopic(t, addrs, charges.Failed, 1, nil)
	orders := newOpenOrders(t, addrs, partitions)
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
	orders.start("released")
	startCurrent("b")
	orders.start("mixed")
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
	orders.start("upgraded")
	orders.continueUnderTheirIDs()

	var redriven []*kgo.Record
	for _, l := range letters {
		redriven = append(redriven, l.Record(charges.Failed))
	}
	want := keysOf(letters)
	require.Equal(t, want, keysOf(call(redriven...)))
}

// openOrders starts sagas of the charges job, and leaves them at their first step.
type openOrders struct {
	t          *testing.T
	addrs      []string
	partitions int32
	starts     []*kgo.Record
}

func newOpenOrders(t *testing.T, addrs []string, partitions int32) *openOrders {
	kafkatest.CreateTopic(t, addrs, charges.Orders, partitions, nil)
	kafkatest.CreateTopic(t, addrs, charges.Replies, partitions, nil)
	kafkatest.CreateTopic(t, addrs, charges.Commands, 1, nil)
	return &openOrders{t: t, addrs: addrs, partitions: partitions}
}

func (o *openOrders) start(name string) {
	for p := range o.partitions {
		o.starts = append(o.starts, &kgo.Record{Topic: charges.Orders, Partition: p, Key: fmt.Append(nil, name, p), Value: []byte("1")})
	}
	kafkatest.Produce(o.t, o.addrs, o.starts[len(o.starts)-int(o.partitions):]...)
	o.commands(len(o.starts))
}

// commands waits until exactly n have been sent.
func (o *openOrders) commands(n int) (commands []saga.Command) {
	kafkatest.Eventually(o.t, time.Minute, func() error {
		commands = nil
		for _, r := range kafkatest.ReadAll(o.t, o.addrs, charges.Commands, kgo.ReadCommitted())[0] {
			c, err := saga.CommandOf(r.Headers)
			require.NoError(o.t, err)
			commands = append(commands, c)
		}
		if len(commands) != n {
			return fmt.Errorf("%d of %d commands were sent", len(commands), n)
		}
		return nil
	})
	return commands
}

// continueUnderTheirIDs answers the first command of each saga, and requires that the second one has the same saga ID.
func (o *openOrders) continueUnderTheirIDs() {
	var want, got []string
	var replies []*kgo.Record
	murmur2 := kgo.StickyKeyPartitioner(nil).ForTopic(charges.Replies)
	for _, c := range o.commands(len(o.starts)) {
		reply := &kgo.Record{Topic: charges.Replies, Key: []byte(c.Key), Value: c.Reply(nil, nil)}
		reply.Partition = int32(murmur2.Partition(reply, int(o.partitions)))
		replies, want = append(replies, reply), append(want, c.Key+" "+strings.Replace(c.ID, "reserve", "capture", 1))
	}
	kafkatest.Produce(o.t, o.addrs, replies...)
	for _, c := range o.commands(2 * len(o.starts))[len(o.starts):] {
		got = append(got, c.Key+" "+c.ID)
	}
	require.ElementsMatch(o.t, want, got)
}
