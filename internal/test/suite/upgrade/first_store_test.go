package upgrade

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// Only the group's offsets show that a release without internal topics has read the input of a new table.
func TestFirstDerivedTableIsRefusedDespiteBrokerErrors(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Fake(t)
	b := bank{t, cluster.ListenAddrs()}
	for _, topic := range []string{orders.Name, sums.Name} {
		kafkatest.CreateTopic(t, b.addrs, topic, 1, nil)
	}
	b.set(orders, "total", 100)
	b.run(func(top *stream.Topology) {
		top.Stream(orders).Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	})
	derived := func(top *stream.Topology) {
		top.Stream(orders).ToTable("latest")
		top.Derived("latest")
	}

	var failure atomic.Pointer[kerr.Error] // of the next request for all offsets of a group
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		req := r.(*kmsg.OffsetFetchRequest)
		if failure.Load() == nil || len(req.Groups) == 0 || req.Groups[0].Topics != nil {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: req.Groups[0].Group, ErrorCode: failure.Swap(nil).Code}}
		return resp, nil, true
	})

	failure.Store(kerr.InvalidRequest)
	_, err := b.deploy(derived)
	require.ErrorIs(t, err, kerr.InvalidRequest)
	require.ErrorContains(t, err, "cannot fetch the committed offsets of consumer group shop")

	failure.Store(kerr.UnknownServerError) // the Kafka client does not retry this one
	_, err = b.deploy(derived)
	require.ErrorContains(t, err, "would lack the rows that the application has already read from topic "+orders.Name)
	require.Nil(t, failure.Load())
}
