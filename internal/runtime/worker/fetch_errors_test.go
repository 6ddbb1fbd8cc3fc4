package worker

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFailedMetadataRefreshDoesNotStopWorker(t *testing.T) {
	var log strings.Builder
	w := &Worker{cfg: &Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
	require.NoError(t, w.fetchErrors(kgo.NewErrFetch(kerr.SaslAuthenticationFailed)))
	require.Contains(t, log.String(), "SASL_AUTHENTICATION_FAILED")
	require.ErrorIs(t, w.fetchErrors(kgo.NewErrFetch(kgo.ErrClientClosed)), kgo.ErrClientClosed)
}
