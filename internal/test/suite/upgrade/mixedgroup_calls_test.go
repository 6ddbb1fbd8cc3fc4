//go:build unix

package upgrade

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/charges"
)

// A call keeps its idempotency key, and a saga its ID, whichever version has written its record to the repartition topic.
func rollCallsAndSagas(r *rollout) {
	const partitions = 4
	t, addrs, in, failed := r.t, kafkatest.Shared(r.t).Addrs(), r.app+charges.In, r.app+charges.Failed
	r.addrs = addrs
	kafkatest.CreateTopic(t, addrs, in, partitions, nil)
	kafkatest.CreateTopic(t, addrs, failed, 1, nil)
	orders := newOpenOrders(t, addrs, r.app, partitions)
	var letters []*dlq.Letter
	call := func(records ...*kgo.Record) []*dlq.Letter { // returns their dead letters
		before := len(letters)
		kafkatest.Produce(t, addrs, records...)
		kafkatest.Eventually(t, time.Minute, func() error {
			for _, record := range kafkatest.ReadAll(t, addrs, failed, kgo.ReadCommitted())[0][len(letters):] {
				letters = append(letters, dlq.Parse(record))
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
			records = append(records, &kgo.Record{Topic: in, Partition: p, Key: []byte(event), Value: []byte("1"), Headers: headers})
		}
		return records
	}

	r.start("a", released, "")
	require.Equal(t, !r.isFormat1, len(keysOf(call(copiesOf("released")...))) == 1, "format 1 identifies a record by its offset")
	orders.start("released")
	r.start("b", current, "")
	orders.start("mixed")
	if keys := keysOf(call(copiesOf("mixed")...)); !r.isFormat1 {
		require.Len(t, keys, 1, "the released instance must go on sending identities")
	}
	r.stop("a")
	r.start("a", current, "")
	require.Len(t, keysOf(call(copiesOf("upgraded")...)), 1)
	orders.start("upgraded")
	orders.continueUnderTheirIDs()

	var redriven []*kgo.Record
	for _, l := range letters {
		redriven = append(redriven, l.Record(failed))
	}
	want := keysOf(letters)
	require.Equal(t, want, keysOf(call(redriven...)))
}

// openOrders starts sagas of the charges job, and leaves them at their first step.
type openOrders struct {
	t          *testing.T
	addrs      []string
	app        string
	partitions int32
	starts     []*kgo.Record
}

func newOpenOrders(t *testing.T, addrs []string, app string, partitions int32) *openOrders {
	kafkatest.CreateTopic(t, addrs, app+charges.Orders, partitions, nil)
	kafkatest.CreateTopic(t, addrs, app+charges.Replies, partitions, nil)
	kafkatest.CreateTopic(t, addrs, app+charges.Commands, 1, nil)
	return &openOrders{t: t, addrs: addrs, app: app, partitions: partitions}
}

func (o *openOrders) start(name string) {
	for p := range o.partitions {
		start := &kgo.Record{Topic: o.app + charges.Orders, Partition: p, Key: fmt.Append(nil, name, p), Value: []byte("1")}
		o.starts = append(o.starts, start)
	}
	kafkatest.Produce(o.t, o.addrs, o.starts[len(o.starts)-int(o.partitions):]...)
	o.commands(len(o.starts))
}

// commands waits until exactly n have been sent.
func (o *openOrders) commands(n int) (commands []saga.Command) {
	kafkatest.Eventually(o.t, time.Minute, func() error {
		commands = nil
		for _, r := range kafkatest.ReadAll(o.t, o.addrs, o.app+charges.Commands, kgo.ReadCommitted())[0] {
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
		reply := &kgo.Record{Topic: o.app + charges.Replies, Key: []byte(c.Key), Value: c.Reply(nil, nil)}
		reply.Partition = int32(murmur2.Partition(reply, int(o.partitions)))
		replies, want = append(replies, reply), append(want, c.Key+" "+strings.Replace(c.ID, "reserve", "capture", 1))
	}
	kafkatest.Produce(o.t, o.addrs, replies...)
	for _, c := range o.commands(2 * len(o.starts))[len(o.starts):] {
		got = append(got, c.Key+" "+c.ID)
	}
	require.ElementsMatch(o.t, want, got)
}
