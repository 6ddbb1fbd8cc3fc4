package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// errGone is the error for a broker that is down.
var errGone = fmt.Errorf("unable to dial: %w", &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})

func TestRetry(t *testing.T) {
	for _, test := range []struct {
		name string
		err  error
		away time.Duration // how long it fails
		want time.Duration // how long it is tried
		fail bool
	}{
		{"works", nil, 0, 0, false},
		{"broker restarts", errGone, 20 * time.Second, 20 * time.Second, false},
		{"no leader yet", kerr.LeaderNotAvailable, time.Second, time.Second, false},
		{"broker stays down", errGone, time.Hour, retryTimeout + retryDelay, true},
		{"no such topic", kerr.UnknownTopicOrPartition, time.Hour, 0, true},
		{"missing ACL", kerr.TopicAuthorizationFailed, time.Hour, 0, true},
		{"not a broker error", errors.New("the topology is wrong"), time.Hour, 0, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := Retry(t.Context(), slog.New(slog.DiscardHandler), func() error {
					if time.Since(began) < test.away {
						return test.err
					}
					return nil
				})
				require.Equal(t, test.want, time.Since(began))
				require.Equal(t, test.fail, err != nil)
				if test.fail {
					require.ErrorIs(t, err, test.err)
				}
			})
		})
	}
}

func TestRetryStopsOnCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := Retry(ctx, slog.New(slog.DiscardHandler), func() error { return errGone })
		require.ErrorIs(t, err, errGone)
		require.ErrorIs(t, err, ctx.Err(), "the error includes the context's error")
		require.Equal(t, time.Second, time.Since(began))
	})
}
