package streamtest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// A missing timestamp (-1), or one in microseconds or nanoseconds, goes to the source's error policy and does not
// advance event time.
func TestInvalidTimestampsApplyErrorPolicy(t *testing.T) {
	micros := time.UnixMilli(noon.UnixMicro())
	for name, bad := range map[string]struct {
		at      time.Time
		reason  string
		message string
	}{
		"none":         {time.UnixMilli(-1), "no_time", "the record has no timestamp"},
		"microseconds": {micros, "future", fmt.Sprint(noon.UnixMicro()) + " is not a valid time in milliseconds but looks like microseconds"},
		"nanoseconds":  {time.UnixMilli(noon.UnixNano()), "future", "but looks like nanoseconds"},
	} {
		t.Run(name, func(t *testing.T) {
			minutes := window.Tumbling(time.Minute)
			d := streamtest.New(t, finals(minutes, stream.OnError(stream.Skip())), streamtest.Clock(noon))
			d.Send(in, "a", 1, noon)
			d.Send(in, "a", 1, bad.at)
			d.Send(in, "a", 1, noon.Add(time.Second))
			d.Send(in, "b", 1, noon.Add(time.Minute))
			final := d.Received(windowed)
			require.Len(t, final, 1)
			require.EqualValues(t, 2, final[0].Value)
			require.Equal(t, map[streamtest.Drop]int64{{Operator: "in", Reason: bad.reason}: 1}, d.Drops())

			d = streamtest.New(t, finals(minutes), streamtest.Clock(noon))
			err := d.Fails(func() { d.Send(in, "a", 1, bad.at) })
			require.ErrorContains(t, err, "in, partition 0, offset 0")
			require.ErrorContains(t, err, bad.message)
		})
	}
}
