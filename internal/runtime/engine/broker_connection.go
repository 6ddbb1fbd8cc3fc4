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

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// connector waits for the first broker to respond. After a power failure an app often starts before its brokers do.
type connector struct {
	brokers     []string
	log         *slog.Logger
	apiVersions func(context.Context) (*kmsg.ApiVersionsResponse, error)
	dials       dialRecorder
}

// connectWarnings lists the times after startup at which to warn that no broker has responded. The last entry is the
// timeout.
var connectWarnings = []time.Duration{
	time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second, 40 * time.Second, 50 * time.Second, time.Minute,
}

// connect returns the ApiVersions response of the first broker that responds.
func (a *connector) connect(ctx context.Context) (*kmsg.ApiVersionsResponse, error) {
	began, timeout := time.Now(), connectWarnings[len(connectWarnings)-1]
	for i, at := range connectWarnings {
		resp, err := a.retryUntil(ctx, began.Add(at))
		switch {
		case err == nil:
			if cl := a.dials.client.Load(); cl != nil {
				err = client.MissingSASL(ctx, cl)
			}
			return resp, err
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
			return nil, fmt.Errorf("authentication with brokers %v failed: %w", a.brokers, err)
		case errors.Is(err, kerr.IllegalSaslState):
			return nil, fmt.Errorf("brokers %v do not use SASL on this port: %w"+remedy.List(
				"remove the sasl settings",
				"use the SASL port",
			), a.brokers, err)
		case isTLSError(err):
			return nil, fmt.Errorf("brokers %v use a different security protocol or an untrusted certificate; check -tls and "+
				"-tls-ca, or kgo.DialTLSConfig in Config.Client: %w", a.brokers, err)
		}
		if cl := a.dials.client.Load(); cl != nil && i == 0 {
			if err := client.Mismatch(ctx, cl); err != nil {
				return nil, err
			}
		}
		if dial := a.dials.last.Load(); dial != nil {
			err = *dial // more informative than the timeout
		}
		if i == len(connectWarnings)-1 {
			return nil, errclass.TryAgain(fmt.Errorf("no broker in %v responded within %v: %w; check that Kafka is running there (-brokers, "+
				"WEIR_BROKERS or Config.Brokers); if it closes the connection, check the SASL settings and credentials",
				a.brokers, timeout, err))
		}
		a.log.Warn(fmt.Sprintf("no broker has responded yet; giving up in %v", timeout-at), "brokers", a.brokers, "error", err)
	}
	return nil, nil
}

// retryUntil sends ApiVersions requests until a broker responds, an error is permanent, or the deadline passes.
func (a *connector) retryUntil(ctx context.Context, deadline time.Time) (resp *kmsg.ApiVersionsResponse, err error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	retry := time.NewTicker(500 * time.Millisecond)
	defer retry.Stop()
	for {
		resp, err = a.apiVersions(ctx)
		var protocol *kerr.Error
		if err == nil || errors.As(err, &protocol) && !protocol.Retriable || isTLSError(err) {
			return resp, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-retry.C:
		}
	}
}

// isTLSError reports whether only one side uses TLS or the certificate is untrusted. Retrying fixes neither.
func isTLSError(err error) bool {
	var plain tls.RecordHeaderError // the response to the TLS hello was not TLS
	var untrusted *tls.CertificateVerificationError
	return errors.As(err, &plain) || errors.As(err, &untrusted) ||
		err != nil && strings.Contains(err.Error(), "tls alert") // kgo has no error type for a TLS alert on a plaintext connection
}

// dialRecorder is a Kafka client hook that records the most recent connection error.
type dialRecorder struct {
	last   atomic.Pointer[error]
	client atomic.Pointer[kgo.Client]
}

// OnNewClient implements kgo.HookNewClient.
func (d *dialRecorder) OnNewClient(cl *kgo.Client) { d.client.Store(cl) }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (d *dialRecorder) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		d.last.Store(&err)
	}
}
