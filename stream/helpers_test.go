package stream_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

// startApp runs app in the background until stop is called or the test ends. stop asserts that Run returned nil.
func startApp(t *testing.T, app *stream.App) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	return ctx, func() {
		cancel()
		require.NoError(t, <-ended)
	}
}
