package lanes

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// loseTail makes it look as if a new leader lacked many records that the reader had read. The number 201 replaces the first of them, with a
// rank that the reader has passed.
func (f *fixture) loseTail() {
	at := kafkatest.CommittedOffsets(f.t, f.addrs, app)[rekeyed][0]
	meta, err := checkpoint.DecodeMeta(at.Metadata)
	require.NoError(f.t, err)
	position, err := repartition.ParsePosition(meta.Order)
	require.NoError(f.t, err)
	require.Equal(f.t, at.LeaderEpoch, position.ReadEpoch)
	position.Read += 100_000
	meta.Order = position.Encode()
	at.Metadata, err = meta.Encode()
	require.NoError(f.t, err)
	admin := kadm.NewClient(kafkatest.NewClient(f.t, f.addrs))
	require.NoError(f.t, admin.CommitAllOffsets(f.t.Context(), app, kadm.Offsets{rekeyed: {0: at}}))

	require.NoError(f.t, f.cluster.MoveTopicPartition(rekeyed, 0, 0))
	f.sendStamped(0, position.Cut.Time-1)
}

// sendStamped writes the number 201 to a partition of the repartition topic, as task 0_1 would.
func (f *fixture) sendStamped(partition int32, ms int64) {
	key, value := flow.FirstHeader(nil, repartition.Stamp{Writer: 1, Order: ms, Watermark: eventtime.None}.Append(nil, ms), ms, ms)
	f.send(&kgo.Record{
		Topic: rekeyed, Partition: partition, Key: []byte(keyOf(201)), Value: []byte("201"), Timestamp: time.UnixMilli(ms),
		Headers: []kgo.RecordHeader{{Key: key, Value: value}},
	})
}

// hideTruncationOnce answers the next check of the repartition topic as the previous leader would have.
func (f *fixture) hideTruncationOnce() {
	f.cluster.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		response := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		response.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{
			{Topic: rekeyed, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: math.MaxInt64}}},
		}
		return response, nil, r.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Topic == rekeyed
	})
}

func TestTruncationAboveTheCommittedOffset(t *testing.T) {
	for name, isHidden := range map[string]bool{"before the task opens": false, "while it reads again": true} {
		t.Run(name, kafkatest.Simulated(func(t *testing.T) {
			f := newFixture(t)
			f.readers = 1
			f.startSkewed().Stop()
			f.loseTail()
			if isHidden {
				f.hideTruncationOnce()
			}
			f.stopAt.Store(0)
			f.start()
			f.requireEachOnce(201)
			require.Equal(t, 1.0, f.metric("lost_tails_total"))
		}))
	}
}
