package inventory_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// The inventory's producer is not idempotent, so brokers append a late copy of a write.
func TestLateWriteDoesNotRevertInventory(t *testing.T) {
	log := logOf(t, kafkatest.Fake(t).ListenAddrs())
	late := &faultnet.Fault{Kind: faultnet.Late}
	proxy := faultnet.Proxy{Select: late.On(kmsg.Produce)}
	log.Options = append(log.Options, kgo.Dialer(proxy.Dial))
	for _, topic := range []string{"older", "newer"} {
		_, _, err := log.Update(t.Context(), func(has *inventory.Inventory) (*inventory.Inventory, error) {
			return has.Match([]string{topic}), nil
		})
		require.NoError(t, err)
	}
	require.NoError(t, late.Deliver(1))
	has, end, _, err := log.Read(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, end, "two writes and the late copy")
	require.Equal(t, []string{"newer"}, has.Matched)
}

func logOf(t *testing.T, addrs []string) *inventory.Log {
	t.Helper()
	topic := inventory.TopicOf("app")
	kafkatest.CreateTopic(t, addrs, topic, 1, map[string]string{"cleanup.policy": "compact"})
	return &inventory.Log{Topic: topic, Options: []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100 * time.Millisecond)}}
}
