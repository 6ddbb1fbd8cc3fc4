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

// waitFor waits for brokers that behave as ask does, and returns what was
// logged.
func waitFor(ctx context.Context, ask func(context.Context) error) (said string, err error) {
	var text bytes.Buffer
	a := awaiting{brokers: []string{"kafka:9092"}, log: slog.New(slog.NewTextHandler(&text, nil))}
	refused := errors.New("dial tcp: connection refused")
	a.ask = func(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
		a.refusal.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, refused)
		return kmsg.NewPtrApiVersionsResponse(), ask(ctx)
	}
	_, err = a.broker(ctx)
	return text.String(), err
}

// silent never answers.
func silent(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		said, err := waitFor(t.Context(), silent)
		require.EqualError(t, err, "no broker of [kafka:9092] answered within 1m0s: dial tcp: connection refused; "+
			"is Kafka running there? see -brokers, WEIR_BROKERS or Config.Brokers")
		require.Equal(t, time.Minute, time.Since(began))
		require.Equal(t, 6, strings.Count(said, "\n"), said)
		require.Contains(t, said, "no broker answers yet, giving up in 59s")
		require.Contains(t, said, "no broker answers yet, giving up in 10s")
		require.Contains(t, said, "connection refused")
	})
}

// A broker that comes up late is found within half a second.
func TestLateBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		said, err := waitFor(t.Context(), func(context.Context) error {
			if time.Since(began) < 15*time.Second {
				return kerr.LeaderNotAvailable
			}
			return nil
		})
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(began), 15500*time.Millisecond)
		require.Equal(t, 2, strings.Count(said, "\n"), said)
	})
}

// A login that is refused is not tried again and again.
func TestRefusedLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		said, err := waitFor(t.Context(), func(context.Context) error { return kerr.SaslAuthenticationFailed })
		require.ErrorContains(t, err, "refuse the login: SASL_AUTHENTICATION_FAILED")
		require.Zero(t, time.Since(began))
		require.Empty(t, said)
	})
}

// A stop ends the wait at once, and is no broker's fault.
func TestStopWhileNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, errors.New("a signal"))
		defer cancel()
		began := time.Now()
		_, err := waitFor(ctx, silent)
		require.Equal(t, ctx.Err(), err)
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}
