package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func atMs(ms int) time.Time { return time.Unix(1000, 0).Add(time.Duration(ms) * time.Millisecond) }

func enabledBatcher() *fetchBatcher {
	b := &fetchBatcher{allowed: true, smallFetches: minSmallFetches}
	b.endInterval(atMs(0))
	return b
}

func TestBatcherSleepsOnlyAfterManySmallFetches(t *testing.T) {
	for _, b := range []*fetchBatcher{{allowed: true, smallFetches: minSmallFetches - 1}, {smallFetches: 100}} {
		b.endInterval(atMs(0))
		require.Zero(t, b.sleepTime(atMs(0), atMs(100)))
	}
	b := enabledBatcher()
	require.Equal(t, 90*time.Millisecond, b.sleepTime(atMs(0), atMs(90)))
	require.Equal(t, maxBatchSleep, b.sleepTime(atMs(0), atMs(30_000)))
	require.Zero(t, b.sleepTime(atMs(85), atMs(90)))
}

func TestBatcherCollectsUntilEveryBrokerHasResponded(t *testing.T) {
	b := enabledBatcher()
	b.wake(atMs(80))
	b.collected(atMs(80), []int32{1, 2})
	b.collected(atMs(83), []int32{1})
	b.collected(atMs(84), []int32{1})
	require.True(t, b.isCollecting())
	require.Positive(t, b.overrun())
	b.collected(atMs(85), []int32{2})
	require.False(t, b.isCollecting())
	require.Positive(t, b.overrun(), "the commit waits for processing")
	b.caughtUp(atMs(88))
	require.Zero(t, b.overrun())
	b.endInterval(atMs(100))
	require.True(t, b.enabled)
}

func TestBatcherStopsWaitingForABrokerWithoutNewRecords(t *testing.T) {
	b := enabledBatcher()
	b.wake(atMs(80))
	b.collected(atMs(80), []int32{1, 2})
	b.collected(atMs(82), []int32{1})
	b.collected(atMs(86), nil)
	require.False(t, b.isCollecting())
}

func TestBatcherTurnsOffWhenTheInputPauses(t *testing.T) {
	b := enabledBatcher()
	b.wake(atMs(80))
	b.collected(atMs(80), []int32{1})
	b.collected(atMs(80).Add(maxBatchOverrun), nil)
	b.caughtUp(atMs(106))
	b.endInterval(atMs(106))
	require.False(t, b.enabled)
}

func TestBatcherWakesEarlierAsCatchingUpTakesLonger(t *testing.T) {
	b := enabledBatcher()
	for range 30 {
		b.wake(atMs(0))
		b.collected(atMs(0), []int32{1})
		b.collected(atMs(2), []int32{1})
		b.caughtUp(atMs(20))
	}
	require.InDelta(t, 70*time.Millisecond, b.sleepTime(atMs(0), atMs(100)), float64(time.Millisecond))
}
