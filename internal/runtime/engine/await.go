package engine

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
)

// An awaiting waits for the first broker that answers: after a power cut an app
// is often quicker than its brokers.
type awaiting struct {
	brokers []string
	log     *slog.Logger
	ask     func(context.Context) (*kmsg.ApiVersionsResponse, error)
	refusal dialError
}

// reports are when to say that no broker answers yet, after the start; the last
// is when to give up.
var reports = []time.Duration{
	time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second, 40 * time.Second, 50 * time.Second, time.Minute,
}

// broker returns what the first broker that answers can do.
func (a *awaiting) broker(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
	began, patience := time.Now(), reports[len(reports)-1]
	for i, at := range reports {
		resp, err := a.until(ctx, began.Add(at))
		switch {
		case err == nil:
			return resp, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
			return nil, fmt.Errorf("the brokers %v refuse the login: %w", a.brokers, err)
		case secured(err):
			return nil, fmt.Errorf("the brokers %v speak another security protocol, or have a certificate that is not trusted: "+
				"see -tls and -tls-ca, or kgo.DialTLSConfig in Config.Client: %w", a.brokers, err)
		}
		if cl := a.refusal.client.Load(); cl != nil && i == 0 {
			if err := client.Mismatch(ctx, cl); err != nil {
				return nil, err
			}
		}
		if dial := a.refusal.last.Load(); dial != nil {
			err = *dial // says more than that time ran out
		}
		if i == len(reports)-1 {
			return nil, fmt.Errorf("no broker of %v answered within %v: %w; is Kafka running there? see -brokers, WEIR_BROKERS or Config.Brokers",
				a.brokers, patience, err)
		}
		a.log.Warn(fmt.Sprintf("no broker answers yet, giving up in %v", patience-at), "brokers", a.brokers, "error", err)
	}
	return nil, nil
}

// until asks again and again until one answers, or the login is refused.
func (a *awaiting) until(ctx context.Context, deadline time.Time) (resp *kmsg.ApiVersionsResponse, err error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	again := time.NewTicker(500 * time.Millisecond)
	defer again.Stop()
	for {
		resp, err = a.ask(ctx)
		var protocol *kerr.Error
		if err == nil || errors.As(err, &protocol) && !protocol.Retriable || secured(err) {
			return resp, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-again.C:
		}
	}
}

// secured reports whether an error says that one side wants TLS and the other does not, or that the certificate is of no use:
// another try changes nothing.
func secured(err error) bool {
	var plain tls.RecordHeaderError // an answer to a TLS hello that is none
	var untrusted *tls.CertificateVerificationError
	return errors.As(err, &plain) || errors.As(err, &untrusted) ||
		err != nil && strings.Contains(err.Error(), "tls alert") // the client's error for an alert that it took for an answer has no type
}

// A dialError is a hook of the Kafka client that remembers why the last
// connection was not made.
type dialError struct {
	last   atomic.Pointer[error]
	client atomic.Pointer[kgo.Client]
}

// OnNewClient implements kgo.HookNewClient.
func (d *dialError) OnNewClient(cl *kgo.Client) { d.client.Store(cl) }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (d *dialError) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		d.last.Store(&err)
	}
}
