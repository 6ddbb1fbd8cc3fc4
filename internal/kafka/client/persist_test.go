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

// errGone is what a client says of a broker that was killed.
var errGone = fmt.Errorf("unable to dial: %w", &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})

func TestPersist(t *testing.T) {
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
		{"broker stays away", errGone, time.Hour, retryTimeout + retryDelay, true},
		{"no such topic", kerr.UnknownTopicOrPartition, time.Hour, 0, true},
		{"no right", kerr.TopicAuthorizationFailed, time.Hour, 0, true},
		{"not the broker's doing", errors.New("the topology is wrong"), time.Hour, 0, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := Persist(t.Context(), slog.New(slog.DiscardHandler), func() error {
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

func TestPersistIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := Persist(ctx, slog.New(slog.DiscardHandler), func() error { return errGone })
		require.ErrorIs(t, err, errGone)
		require.ErrorIs(t, err, ctx.Err(), "who asked for the stop is told that it was one")
		require.Equal(t, time.Second, time.Since(began))
	})
}
