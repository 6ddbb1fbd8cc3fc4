package database

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func recordsAt(from, to int64) (records []*kgo.Record) {
	for offset := from; offset < to; offset++ {
		records = append(records, &kgo.Record{Offset: offset})
	}
	return records
}

func TestRecordsLeftByAFullBatchKeepTheirWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, queue := &batcher{size: 4, wait: time.Minute}, recordsAt(0, 7)
		for _, fetched := range [][]*kgo.Record{queue[:3], queue[3:5], queue[5:]} {
			b.add(fetched, 7)
			<-time.After(10 * time.Second)
		}
		require.Zero(t, b.remainingWait(queue, false))
		b.remove(4)
		require.Equal(t, 40*time.Second, b.remainingWait(queue[4:], false))
	})
}

func TestFlushCollectsWhatCanBeFetched(t *testing.T) {
	for name, c := range map[string]struct {
		lastStable, flushEnd int64
		isDue, isWaiting     bool
	}{
		"only earlier records are flushed": {20, 10, false, true},
		"all flushed records are queued":   {30, 20, true, false},
		"more can be fetched":              {30, 30, false, false},
		"a transaction is open":            {20, 30, true, false},
	} {
		b, queue := &batcher{size: 100, wait: time.Hour}, recordsAt(10, 20)
		b.add(queue, c.lastStable)
		b.flush(c.flushEnd)
		b.flush(0)
		require.Equal(t, c.isDue, b.remainingWait(queue, false) == 0, name)
		require.Equal(t, c.isWaiting, b.isWaiting.Load(), name)
	}
}
