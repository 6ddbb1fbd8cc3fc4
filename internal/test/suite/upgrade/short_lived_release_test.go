package upgrade

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// newBankWithShortRuns also returns a function under which an instance ends as if it were killed early: it processes its input, but
// never completes its background update of the inventory, which asks for all offsets of the group.
func newBankWithShortRuns(t *testing.T) (_ bank, briefly func(run func())) {
	t.Parallel()
	cluster := kafkatest.Fake(t)
	b := bank{t, cluster.ListenAddrs()}
	for _, topic := range []string{orders.Name, more.Name, sums.Name} {
		kafkatest.CreateTopic(t, b.addrs, topic, 1, nil)
	}
	var brief, joined atomic.Bool
	cluster.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		joined.Store(true) // the startup checks are over
		return nil, nil, false
	})
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		req := r.(*kmsg.OffsetFetchRequest)
		if !brief.Load() || !joined.Load() || len(req.Groups) == 0 || req.Groups[0].Topics != nil {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: req.Groups[0].Group, ErrorCode: kerr.UnknownServerError.Code}}
		return resp, nil, true
	})
	return b, func(run func()) {
		joined.Store(false)
		brief.Store(true)
		defer brief.Store(false)
		run()
	}
}

func TestSumThatReturnsAfterAShortRollback(t *testing.T) {
	b, briefly := newBankWithShortRuns(t)
	b.set(orders, "ann", 100)
	b.run(summed)
	b.set(orders, "bob", 5)
	briefly(func() { b.run(tableOnly, "total") })
	b.refuses(summed, "store total has missed the changes of store orders since")
}

func TestReturnedSumRestartsAfterAShortRun(t *testing.T) {
	b, briefly := newBankWithShortRuns(t)
	b.run(summed)
	b.run(tableOnly)
	b.set(orders, "ann", 100)
	briefly(func() {
		running := b.start(summed, "a")
		b.await("100", 1)
		running.Stop()
	})
	b.set(orders, "ann", 30)
	require.Equal(t, "30", b.run(summed))
}

func TestSumThatReturnsWithItsTableAfterAShortRun(t *testing.T) {
	b, briefly := newBankWithShortRuns(t)
	other := func(top *stream.Topology) { top.Table(more) }
	both := func(top *stream.Topology) { other(top); summed(top) }
	b.set(orders, "ann", 100)
	b.run(both)
	b.set(orders, "ann", 30)
	briefly(func() { b.run(other, "orders", "total") })
	require.Equal(t, "30", b.run(both))
}
