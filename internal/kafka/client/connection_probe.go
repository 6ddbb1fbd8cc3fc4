package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A broker that has not responded after probeDelay is probed for a TLS mismatch. probeTimeout bounds each probe.
const (
	probeDelay   = time.Second
	probeTimeout = 1500 * time.Millisecond
)

// Reach pings the brokers until one responds or ctx is done. It fails early if client and broker disagree on the use of
// TLS, or if the broker requires SASL and the client has no credentials.
func Reach(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan error, 1)
	go func() { answer <- client.Ping(ctx) }()
	select {
	case err := <-answer:
		if err == nil || ctx.Err() != nil {
			return err
		}
		if other := Mismatch(ctx, client); other != nil {
			return other
		}
		return cmp.Or(MissingSASL(ctx, client), err)
	case <-time.After(probeDelay):
	}
	if err := Mismatch(ctx, client); err != nil {
		return err
	}
	if err := <-answer; err != nil {
		return cmp.Or(MissingSASL(ctx, client), err)
	}
	return nil
}

// MismatchError reports that a broker expects TLS and the client uses plaintext, or vice versa, or that the
// client lacks SASL credentials.
type MismatchError struct {
	remedy.Problem
	TLS bool // false if it is about SASL
}

func tlsMismatch(address, disagreement string, remedies ...string) error {
	return &MismatchError{Problem: remedy.NewProblem("the broker at "+address+" "+disagreement, remedies...), TLS: true}
}

// Mismatch probes the seed brokers and returns a *MismatchError if one disagrees with the client on the use of TLS. A
// broker does not report this itself: it closes the connection or waits for more bytes.
func Mismatch(ctx context.Context, client *kgo.Client) error {
	brokers, _ := client.OptValue(kgo.SeedBrokers).([]string)
	config, _ := client.OptValue(kgo.DialTLSConfig).(*tls.Config)
	dial, _ := client.OptValue(kgo.Dialer).(dialer) // may go through a proxy
	secured := config != nil
	if secured {
		dial = new(net.Dialer).DialContext
	}
	if dial == nil {
		return nil
	}
	other := func(ctx context.Context, c net.Conn, host string) bool {
		if secured {
			return isPlain(ctx, c, host)
		}
		return isTLS(ctx, c, host)
	}
	ctx = context.WithValue(ctx, rawConnKey{}, &secured)
	for _, address := range brokers {
		switch {
		case !speaks(ctx, dial, address, other):
		case secured:
			return tlsMismatch(address, "expects plaintext, but the client uses TLS",
				"disable TLS (the tls setting, as in WEIR_TLS=false, or kgo.DialTLSConfig in code)",
				"use the broker's TLS port",
			)
		default:
			return tlsMismatch(address, "expects TLS, but the client uses plaintext",
				"enable TLS (the tls setting, as in WEIR_TLS=true, or kgo.DialTLSConfig in code)",
				"use the broker's plaintext port",
			)
		}
	}
	return nil
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// speaks connects to a broker and reports whether the protocol probe succeeds.
func speaks(ctx context.Context, dial dialer, address string, protocol func(ctx context.Context, c net.Conn, host string) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer c.Close()
	deadline, _ := ctx.Deadline()
	host, _, _ := net.SplitHostPort(address) // valid, since the dial succeeded
	return c.SetDeadline(deadline) == nil && protocol(ctx, c, host)
}

// isTLS attempts a TLS handshake; a TLS alert also counts as success. The certificate is not verified, because no data
// is sent.
func isTLS(ctx context.Context, c net.Conn, host string) bool {
	if _, ok := c.(*tls.Conn); ok {
		return false // the client's custom dialer already uses TLS
	}
	err := tls.Client(c, &tls.Config{ServerName: host, InsecureSkipVerify: true}).HandshakeContext(ctx)
	var refusal *net.OpError
	return err == nil || errors.As(err, &refusal) && refusal.Op == "remote error"
}

// isPlain sends a plaintext ApiVersions request, which needs no authentication.
func isPlain(_ context.Context, c net.Conn, _ string) bool {
	const correlation, size = 77, 8
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("weir")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlation)
	if _, err := c.Write(request); err != nil {
		return false
	}
	var head [size]byte // length and correlation id
	_, err := io.ReadFull(c, head[:])
	return err == nil && binary.BigEndian.Uint32(head[4:]) == correlation
}
