package globaltable

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestEachClassOfFetchError(t *testing.T) {
	r := &Reader{Log: slog.New(slog.DiscardHandler)}
	want := map[string]error{"out of range": errStartAdvanced, "truncated": errTruncated, "permanent": kerr.TopicAuthorizationFailed}
	for class, fetches := range kafkatest.FetchErrors("t") {
		require.ErrorIs(t, r.fetchErrors(fetches), want[class], class)
	}
}
