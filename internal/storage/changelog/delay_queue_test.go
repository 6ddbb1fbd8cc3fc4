package changelog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDelayQueueDropsOnlyRecordsWhoseReplacementItHolds(t *testing.T) {
	const roomForAll, roomForOne = 1 << 20, delayedOverhead + 2
	q := newDelayQueue(10)
	add := func(second int64, offset int64, key string) {
		q.add(&kgo.Record{Offset: offset, Key: []byte(key)}, time.Unix(second, 0))
	}
	take := func(second, maxBytes int64) (offsets []int64) {
		for _, r := range q.take(time.Unix(second, 0), maxBytes) {
			offsets = append(offsets, r.Offset)
		}
		return offsets
	}
	add(1, 9, "stale")
	add(1, 10, "a")
	add(1, 11, "b")
	add(2, 12, "a")
	assert.Empty(t, take(1, roomForAll))
	assert.Equal(t, []int64{11}, take(2, roomForAll))

	add(3, 13, "b")
	add(3, 14, "c")
	assert.Equal(t, []int64{12, 13}, take(2, roomForOne), "a full queue does not wait")
	assert.Equal(t, []int64{14}, take(2, 0))
	assert.Empty(t, q.latest)
	assert.Zero(t, q.bytes)
}
