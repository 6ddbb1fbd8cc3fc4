package streamtest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The driver believes every time, so its watermark can get ahead of the clock.
func TestCommittedFutureWatermarkIsLogged(t *testing.T) {
	top, now := stream.New("app"), graceTime(0)
	top.Stream(graceIn).To(graceOther)
	d := streamtest.New(t, top, streamtest.Clock(now))
	var log strings.Builder
	streamtest.CaptureLog(d, &log)
	d.Send(graceIn, "a", 1, now.Add(24*time.Hour))
	d.Crash()
	require.NotContains(t, log.String(), "WARN")
	d.Send(graceIn, "a", 1, now.AddDate(12, 0, 0))
	d.Crash()
	require.Regexp(t, "WARN.*restore --watermark.* topic=in partition=0 watermark=2037-", log.String())
}
