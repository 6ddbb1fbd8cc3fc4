package engine

import (
	"context"
	"crypto/tls"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kafkatest"
)

// A broker for plain text waits for the rest of what it takes for a long request, when an app begins to talk TLS: the app
// finds out, and does not wait for a minute.
func TestTLSToPlainText(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	a := awaiting{brokers: addrs, log: slog.New(slog.DiscardHandler)}
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	cl, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.DialTLSConfig(secure), kgo.WithHooks(&a.refusal))
	require.NoError(t, err)
	defer cl.Close()
	a.ask = func(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
		return kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err = a.broker(ctx)
	require.ErrorContains(t, err, addrs[0]+" speaks plain text, and TLS is turned on")
}
