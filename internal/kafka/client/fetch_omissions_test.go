package client

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestResponseIsCompleteOnlyWithRoomForTheLargestBatch(t *testing.T) {
	o := newFetchOmissions(1000)
	mayOmit := func(responseBytes int) bool {
		o.OnBrokerRead(kgo.BrokerMetadata{}, kmsg.Fetch.Int16(), responseBytes, 0, 0, nil)
		o.OnFetchBatchRead(kgo.BrokerMetadata{}, "t", 0, kgo.FetchBatchMetrics{})
		return o.possible.Swap(false)
	}
	o.limit(5000, 1000)
	require.False(t, mayOmit(4000))
	require.True(t, mayOmit(4001))

	o.limit(1050, 1000)
	o.limit(5000, 1000)
	require.True(t, mayOmit(100), "the request may have had the lower limit")
	require.False(t, mayOmit(100))

	o.limit(5000, 999)
	o.limit(5000, 1000)
	require.True(t, mayOmit(100))
	require.True(t, mayOmit(100), "an idle partition keeps the lower limit")
	o.newSessions()
	require.False(t, mayOmit(100))
}
