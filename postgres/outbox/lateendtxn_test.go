package outbox

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/test/faultnet"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/stream"
)

// twoBatches is a Source of two batches with one event each.
type twoBatches struct{ published atomic.Int64 }

func (*twoBatches) claim(context.Context, string) (string, error) { return "database", nil }

func (*twoBatches) release(context.Context) {}

func (s *twoBatches) next(ctx context.Context, published int64) (batch, error) {
	if s.published.Store(published); published == 2 {
		<-ctx.Done()
		return batch{}, ctx.Err()
	}
	event := Event{Topic: "events", AggregateID: fmt.Sprint(published + 1)}
	return batch{number: published + 1, events: []storedEvent{{event, time.Now()}}}, nil
}

// With the transaction protocol of Kafka 3, a late EndTxn of the same epoch could commit a batch's number without its events.
func TestRelayBumpsEpochAfterUnansweredEndTxn(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "events", 1, nil)
	late, source := &faultnet.Fault{Kind: faultnet.Late}, &twoBatches{}
	proxy := faultnet.Proxy{Select: late.On(kmsg.EndTxn)}
	relayAll(t, stream.Config{Brokers: addrs, Client: []kgo.Opt{kgo.Dialer(proxy.Dial), kgo.MaxVersions(kversion.V3_9_0())}}, source)
	require.Eventually(t, func() bool { return source.published.Load() == 2 }, time.Minute, 10*time.Millisecond)
	require.Equal(t, 1, late.Held())
	require.NoError(t, late.Deliver(1))
	events := kafkatest.ReadAll(t, addrs, "events", kgo.ReadCommitted())[0]
	require.Len(t, events, 2)
	require.Greater(t, events[1].ProducerEpoch, events[0].ProducerEpoch)
}
