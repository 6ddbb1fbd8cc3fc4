package upgrade

import (
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// One instance has read the inventory, in which the sum is still missing. Before it checks the table for rows, another instance of the
// same release writes the first ones.
func TestSlowInstanceOfAnAcceptedReleaseStarts(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.Fake(t)
	b := bank{t, cluster.ListenAddrs()}
	kafkatest.CreateTopic(t, b.addrs, orders.Name, 1, nil)
	kafkatest.CreateTopic(t, b.addrs, sums.Name, 1, nil)
	b.run(tableOnly)
	b.set(orders, "ann", 30)

	held, overtaken := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(overtaken) })
	defer release()
	isTable := func(topic kmsg.ListOffsetsRequestTopic) bool { return topic.Topic == "shop-orders-changelog" }
	var holding bool
	cluster.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if !holding && slices.ContainsFunc(r.(*kmsg.ListOffsetsRequest).Topics, isTable) {
			holding = true
			close(held)
			cluster.SleepControl(func() { <-overtaken })
		}
		return nil, nil, false
	})
	slow := make(chan error, 1)
	go func() {
		_, err := b.deploy(summed)
		slow <- err
	}()
	<-held
	require.Equal(t, "30", b.run(summed))
	release()
	require.NoError(t, <-slow)
}
