package remedy

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemediesFollowTheLanguageOfTheLocation(t *testing.T) {
	const idle = "stream.Watermarks(watermark.Bounded(5*time.Second).Idle(30*time.Second)"
	for text, want := range map[string]string{
		`declare top.Backfill("a", 2) and top.Dropped("b")`: "add CALL backfill('a', 2); and CALL dropped('b');",
		`Renamed("a", "b"): no such name`:                   "CALL renamed('a', 'b'): no such name",
		"with watermark.Strategy.Idle, as in " + idle + ")": "with the table option idle = '30 seconds'",
		"with stream.OnError(stream.Skip()) or DeadLetter":  "with the option on_error = 'skip' or dead_letters = 'topic'",

		"Send. To let event time follow the clock when input stops, use " + idle + ".AdvanceWhenIdle()).": "Send. To let event time follow " +
			"the clock without input, set advance_when_idle = 'true' beside idle.",
	} {
		require.Equal(t, text, At("job.go:3", text))
		require.Equal(t, want, At("job.sql:3", text))
		cause := errors.New(text)
		require.EqualError(t, Error("job.sql:3", cause), want)
		require.ErrorIs(t, Error("job.sql:3", cause), cause)
		var log strings.Builder
		Logger("job.sql:3", slog.New(slog.NewJSONHandler(&log, nil))).With("task", 1).Warn(text)
		require.Contains(t, log.String(), `"`+want+`"`)
	}
}
