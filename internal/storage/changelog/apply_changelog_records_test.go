package changelog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franz-go reports client-level errors, such as a canceled context, as a fetch without a topic.
func TestApplyFetchesIgnoresClientErrors(t *testing.T) {
	require.NoError(t, distribute(kgo.NewErrFetch(context.Canceled), nil))
	require.ErrorIs(t, distribute(kgo.NewErrFetch(kgo.ErrClientClosed), nil), kgo.ErrClientClosed)
}
