package ingestion

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func TestChosenPartitionsNeedATopicWithTheirCount(t *testing.T) {
	t.Parallel()
	cfg, s := fake(t), &server{size: 4}
	for i := range int32(9) {
		s.put(stream.InPartition(&kgo.Record{Topic: out, Key: []byte("same"), Value: []byte(strconv.Itoa(int(i)))}, i%3, 3))
	}
	cfg.OnError = stream.Skip() // must not apply
	require.ErrorContains(t, start(t, cfg, &source{t: t, server: s}).run.Wait(), "topic out has 1 partitions, but the source keeps")

	_, err := kadm.NewClient(kafkatest.NewClient(t, cfg.Brokers)).UpdatePartitions(t.Context(), 3, out)
	require.NoError(t, err)
	drain(t, cfg, s)
	values := make([]string, 3)
	for _, r := range committed(t, cfg, out) {
		values[r.Partition] += string(r.Value)
	}
	require.Equal(t, []string{"036", "147", "258"}, values)

	s.put(stream.InPartition(&kgo.Record{Topic: out}, 3, 3))
	require.ErrorContains(t, start(t, cfg, &source{t: t, server: s}).run.Wait(), "the source chose partition 3 of 3")
}

func TestChoosingAPartitionKeepsARejection(t *testing.T) {
	t.Parallel()
	cfg, s := fake(t), &server{size: 4}
	s.put(stream.InPartition(stream.Rejected(&kgo.Record{Topic: out}, strconv.ErrSyntax), 0, 1))
	require.ErrorContains(t, start(t, cfg, &source{t: t, server: s}).run.Wait(), strconv.ErrSyntax.Error())
}
