package worker

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/eventtime"
)

func TestFormatWatermark(t *testing.T) {
	require.Equal(t, "none", formatWatermark(eventtime.None))
	require.Equal(t, "end", formatWatermark(eventtime.Infinite))
	require.Equal(t, "2013-01-01T05:00:00.25Z", formatWatermark(1357016400250))
}

func TestTaskOpenFailureLogLevel(t *testing.T) {
	require.Equal(t, slog.LevelDebug, failureLevel(4*time.Second))
	require.Equal(t, slog.LevelWarn, failureLevel(6*time.Second))
}

// The app cannot resolve a hanging offset commit itself, so the error names the command that can.
func TestUnstableOffsetErrorHasHint(t *testing.T) {
	err := withHint(fmt.Errorf("committed offset: %w", kerr.UnstableOffsetCommit))
	require.ErrorIs(t, err, kerr.UnstableOffsetCommit)
	require.ErrorContains(t, err, "streamrun txn list --topic __consumer_offsets")
	require.Equal(t, kerr.LeaderNotAvailable, withHint(kerr.LeaderNotAvailable))
}
