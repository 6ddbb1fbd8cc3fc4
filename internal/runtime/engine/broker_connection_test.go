package engine

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// waitFor connects to brokers simulated by respond, and returns the log output.
func waitFor(ctx context.Context, respond func(context.Context) error) (logged string, err error) {
	var text bytes.Buffer
	a := connector{brokers: []string{"kafka:9092"}, log: slog.New(slog.NewTextHandler(&text, nil))}
	refused := errors.New("dial tcp: connection refused")
	a.apiVersions = func(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
		a.dials.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, refused)
		return kmsg.NewPtrApiVersionsResponse(), respond(ctx)
	}
	_, err = a.connect(ctx)
	return text.String(), err
}

func neverRespond(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestConnectTimesOutWithoutBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		logged, err := waitFor(t.Context(), neverRespond)
		require.EqualError(t, err, "no broker in [kafka:9092] responded within 1m0s: dial tcp: connection refused; check that "+
			"Kafka is running there (-brokers, WEIR_BROKERS or Config.Brokers); "+
			"if it closes the connection, check the SASL settings and credentials")
		require.Equal(t, time.Minute, time.Since(began))
		require.Equal(t, 6, strings.Count(logged, "\n"), logged)
		require.Contains(t, logged, "no broker has responded yet; giving up in 59s")
		require.Contains(t, logged, "no broker has responded yet; giving up in 10s")
		require.Contains(t, logged, "connection refused")
	})
}

// A broker that comes up late is found within half a second.
func TestConnectFindsLateBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		logged, err := waitFor(t.Context(), func(context.Context) error {
			if time.Since(began) < 15*time.Second {
				return kerr.LeaderNotAvailable
			}
			return nil
		})
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(began), 15500*time.Millisecond)
		require.Equal(t, 2, strings.Count(logged, "\n"), logged)
	})
}

func TestConnectDoesNotRetryAuthenticationFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		logged, err := waitFor(t.Context(), func(context.Context) error { return kerr.SaslAuthenticationFailed })
		require.ErrorContains(t, err, "authentication with brokers [kafka:9092] failed: SASL_AUTHENTICATION_FAILED")
		require.Zero(t, time.Since(began))
		require.Empty(t, logged)
	})
}

// Cancellation ends the wait immediately and is not reported as a broker failure.
func TestConnectStopsOnCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, errors.New("a signal"))
		defer cancel()
		began := time.Now()
		_, err := waitFor(ctx, neverRespond)
		require.Equal(t, ctx.Err(), err)
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}
