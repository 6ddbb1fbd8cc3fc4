package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// Passes reports whether an error is of brokers that are away or busy: the same
// request may be answered later.
func Passes(err error) bool {
	var network net.Error
	var protocol *kerr.Error
	var file *fs.PathError
	switch {
	case errors.As(err, &file): // what the system says of files looks like a network's error
		return false
	case errors.As(err, &network), errors.Is(err, io.EOF), kgo.IsRetryableBrokerErr(err), errors.Is(err, kerr.UnknownServerError):
		return true
	case errors.As(err, &protocol):
		return protocol.Retriable
	}
	return false
}

// How long Persist goes on, how long it waits between two tries, and how often it
// says so.
const (
	persistence = time.Minute
	pause       = 200 * time.Millisecond
	complaint   = 10 * time.Second
)

// Persist does what asks brokers for something, again and again while they are
// away or busy, for up to a minute. It is for the start of an app: brokers that
// answered a moment ago may be restarting.
func Persist(ctx context.Context, log *slog.Logger, do func() error) error {
	began, said := time.Now(), time.Now()
	for {
		err := do()
		if err == nil || !Passes(err) || errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(began) > persistence {
			return err
		}
		if time.Since(said) > complaint {
			said = time.Now()
			log.Warn("the brokers do not do what the start needs; trying again", "error", err)
		}
		if sleep.For(ctx, pause) != nil {
			return errors.Join(err, ctx.Err()) // a stop that was asked for is no failure of the brokers
		}
	}
}
