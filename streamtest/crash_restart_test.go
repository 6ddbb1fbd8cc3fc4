package streamtest_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The files that a crash finds depend on Pebble's background work. They must not affect the driver's later choices, such as
// the order of asynchronous calls, or a seed would not reproduce a failure.
func TestChoicesOfSeedDoNotDependOnDisk(t *testing.T) {
	callOrder := func(disk ...streamtest.Option) (calls []int64) {
		top := stream.New("app")
		top.Stream(readings).MapAsync(4, func(_ context.Context, n int64) (int64, error) {
			calls = append(calls, n)
			return n, nil
		}).GroupByKey().Count("counts").Updates().To(out)
		d := streamtest.New(t, top, append(disk, streamtest.CrashEvery(1))...)
		for step := range int64(30) {
			d.Backlog(func() {
				for n := range int64(4) {
					d.Send(readings, strconv.FormatInt(n, 10), 4*step+n, time.UnixMilli(step))
				}
			})
		}
		return calls
	}
	withDisk := callOrder()
	require.Len(t, withDisk, 120)
	require.False(t, slices.IsSorted(withDisk), "the calls should run out of order")
	require.Equal(t, withDisk, callOrder(streamtest.Wipe))
}
