package worker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

func TestQueueLimitFollowsTheRecordSize(t *testing.T) {
	var q queueLimits
	small := []*kgo.Record{{Value: make([]byte, 400-client.RecordOverhead)}}
	q.observe(small)
	require.Equal(t, 10_000, q.records(4e6))
	q.observe([]*kgo.Record{{Value: make([]byte, 900_000)}})
	require.Equal(t, 4, q.records(4e6))
	require.Equal(t, minQueued, q.records(1000))
	for range 1000 {
		q.observe(small)
	}
	require.Equal(t, 10_000, q.records(4e6))
}
