package outbox

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

func TestRelayRejectsInvalidOptions(t *testing.T) {
	for _, opt := range []Option{Batch(0), Lease(0)} {
		require.ErrorContains(t, Relay(t.Context(), stream.Config{Brokers: []string{"127.0.0.1:1"}}, Table(nil, opt)), "must be positive")
	}
}
