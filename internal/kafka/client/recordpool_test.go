package client

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPoolReusesSlicesOfSimilarSize(t *testing.T) {
	p := pool{limit: 1 << 16}
	first := p.GetRecords(100)
	require.Empty(t, first)
	require.GreaterOrEqual(t, cap(first), 100)
	first = append(first, kgo.Record{Topic: "t"})
	p.PutRecords(first)
	for _, n := range []int{0, 1, 40, 1000} {
		got := p.GetRecords(n)
		require.GreaterOrEqual(t, cap(got), n)
		require.Equal(t, cap(first), p.kept, "a batch of another size does not take the slice")
	}
	again := p.GetRecords(101)
	require.Same(t, &first[0], &again[:1][0])
	require.Zero(t, p.kept)
	require.NotSame(t, &first[0], &p.GetRecords(100)[:1][0], "a slice is handed out only once")
}

func TestPoolIsBounded(t *testing.T) {
	p := pool{limit: 1000}
	p.PutRecords(make([]kgo.Record, 0, 1001))
	require.Zero(t, p.kept)
	p.PutRecords(make([]kgo.Record, 0, 600))
	p.PutRecords(make([]kgo.Record, 0, 500))
	require.Equal(t, 500, p.kept, "the oldest slice is evicted")
	for range 2 * keepBatches {
		p.PutRecords(make([]kgo.Record, 0, 1))
	}
	require.Equal(t, keepBatches, p.kept)
}

func TestPoolKeepsNoBytesOfABatch(t *testing.T) {
	p := pool{limit: 1000}
	p.PutRecords([]kgo.Record{{Value: []byte("skipped")}, {}})
	require.Equal(t, make([]kgo.Record, 2), p.GetRecords(2)[:2])
}
