package worker

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestFailedMetadataRefreshDoesNotStopWorker(t *testing.T) {
	var log strings.Builder
	w := &Worker{cfg: &Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
	require.NoError(t, w.fetchErrors(kgo.NewErrFetch(kerr.SaslAuthenticationFailed)))
	require.Contains(t, log.String(), "SASL_AUTHENTICATION_FAILED")
	require.ErrorIs(t, w.fetchErrors(kgo.NewErrFetch(kgo.ErrClientClosed)), kgo.ErrClientClosed)
}

func TestEachClassOfFetchError(t *testing.T) {
	w := &Worker{cfg: &Config{Log: slog.New(slog.DiscardHandler)}, tasks: &taskManager{}}
	w.tasks.byInput = map[input]*task.Task{{"t", 0}: {}}
	for class, fetches := range kafkatest.FetchErrors("t") {
		switch err := w.fetchErrors(fetches); class {
		case "out of range", "truncated":
			require.ErrorAs(t, err, new(*rebuildError), class)
		case "permanent":
			require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
		default:
			require.NoError(t, err, class)
		}
	}
}
