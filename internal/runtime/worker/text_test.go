package worker

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/watermark"
)

func TestTimeText(t *testing.T) {
	require.Equal(t, "none", timeText(watermark.None))
	require.Equal(t, "end", timeText(watermark.Infinite))
	require.Equal(t, "2013-01-01T05:00:00.25Z", timeText(1357016400250))
}

func TestWhatPassesIsNotLoud(t *testing.T) {
	require.Equal(t, slog.LevelDebug, failureLevel(4*time.Second))
	require.Equal(t, slog.LevelWarn, failureLevel(6*time.Second))
}

// Offsets that stay pending are beyond what an app can mend: it says who can.
func TestHintOfLostTransactions(t *testing.T) {
	err := hinted(fmt.Errorf("committed offset: %w", kerr.UnstableOffsetCommit))
	require.ErrorIs(t, err, kerr.UnstableOffsetCommit)
	require.ErrorContains(t, err, "streamrun txn list --topic __consumer_offsets")
	require.Equal(t, kerr.LeaderNotAvailable, hinted(kerr.LeaderNotAvailable))
}
