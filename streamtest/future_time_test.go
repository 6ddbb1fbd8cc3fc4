package streamtest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestFutureEventTimeIsLogged(t *testing.T) {
	for _, fromValue := range []bool{false, true} {
		source, now := graceIn, graceTime(0)
		if fromValue {
			source = source.Timestamps(time.UnixMilli)
		}
		top := stream.New("app")
		top.Stream(source).To(graceOther)
		d := streamtest.New(t, top, streamtest.Clock(now))
		var log strings.Builder
		streamtest.CaptureLog(d, &log)
		send := func(at time.Time) string {
			log.Reset()
			timestamp := at
			if fromValue {
				timestamp = now
			}
			d.Send(source, "a", at.UnixMilli(), timestamp)
			return log.String()
		}
		send(time.UnixMilli(5)) // a report of an old timestamp must not use up the warning
		require.Empty(t, send(now.Add(24*time.Hour)))
		require.Regexp(t, "WARN.*MaxAhead.* topic=in partition=0 offset=2 event_time=2035-01-01T00:00:00Z", send(now.AddDate(10, 0, 0)))
		require.Empty(t, send(now.AddDate(11, 0, 0)), "at most one warning a minute")
		d.Sleep(time.Minute)
		require.Contains(t, send(now.AddDate(12, 0, 0)), "offset=4")
		d.Crash()
		require.Regexp(t, "WARN.*MaxAhead.* topic=in partition=0 watermark=2037-", log.String())
	}
}
