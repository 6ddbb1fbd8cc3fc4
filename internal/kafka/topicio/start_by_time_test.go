package topicio

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestSkipOlderFindsTheFirstCommittedRecordFromATime(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		begin := func(millis int64) *Producer {
			p := c.begin()
			require.NoError(t, p.ProduceSync(t.Context(), &kgo.Record{Topic: "log", Timestamp: time.UnixMilli(millis)}).FirstErr())
			return p
		}
		for _, millis := range []int64{10, 99, 20, 30, 15} { // each is followed by a marker
			if p := begin(millis); millis == 99 {
				require.NoError(t, p.Abort(t.Context(), context.Canceled))
			} else {
				require.NoError(t, p.EndTransaction(t.Context(), kgo.TryCommit))
			}
		}
		begin(5)
		logs := c.bounds(LastStable)

		for millis, want := range map[int64]int64{10: 0, 20: 1, 21: 5, 30: 5, 31: 9} {
			var offsets []int64
			starts := []TimedStart{{second, logs[second], millis}, {first, logs[first], millis}}
			require.NoError(t, SkipOlder(t.Context(), c.options(), starts, func(_ TimedStart, offset int64) { offsets = append(offsets, offset) }))
			require.Equal(t, []int64{0, want}, offsets, "from %d ms", millis)
		}
	})
}
