package access

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

// handshakeTimeout bounds connecting and the TLS handshake together.
const handshakeTimeout = 3 * time.Second

// ErrPlaintextServer means that the client uses TLS and the server does not.
var ErrPlaintextServer = errors.New("the query port does not use TLS")

// Transport returns a RoundTripper that adds the credentials to requests for http:// URLs and, if useTLS is set, sends
// them over TLS. It sets base.DialTLSContext, which uses base.DialContext. The client must not follow redirects.
//
// With useTLS, tokens are never sent in plaintext. If TLS is optional, a server without TLS gets the request without them.
func (c *Credentials) Transport(base *http.Transport, useTLS bool) http.RoundTripper {
	base.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
		conn, err := base.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return c.handshake(ctx, conn, hostOf(address))
	}
	return &transport{credentials: c, base: base, useTLS: useTLS, plaintext: map[string]time.Time{}}
}

func (c *Credentials) handshake(ctx context.Context, conn net.Conn, host string) (net.Conn, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: c.roots.get(), ServerName: cmp.Or(c.cfg.ServerName, host)}
	if cert := c.cert.get(); cert != nil {
		config.Certificates = []tls.Certificate{*cert}
	}
	secured := tls.Client(conn, config)
	err := secured.HandshakeContext(ctx)
	if err == nil {
		return secured, nil
	}
	conn.Close()
	var notTLS tls.RecordHeaderError
	var untrusted *tls.CertificateVerificationError
	switch {
	case errors.As(err, &notTLS):
		return nil, ErrPlaintextServer
	case errors.As(err, &untrusted):
		return nil, fmt.Errorf("%w; check queries-tls-ca and queries-tls-name", err)
	}
	return nil, err
}

type transport struct {
	credentials *Credentials
	base        *http.Transport
	useTLS      bool

	mu        sync.Mutex
	plaintext map[string]time.Time // when a server was found to lack TLS, by address; guarded by mu
}

// RoundTrip implements http.RoundTripper. A request with a body must have GetBody.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer r.Body.Close() // each attempt gets its own body
	}
	if !t.useTLS {
		return t.send(r, "http", true)
	}
	if t.wasPlaintext(r.URL.Host) {
		resp, err := t.send(r, "http", false)
		if err != nil || resp.StatusCode != http.StatusUpgradeRequired && resp.StatusCode != http.StatusUnauthorized {
			return resp, err
		}
		resp.Body.Close() // the server may have restarted with TLS
	}
	resp, err := t.send(r, "https", true)
	if !errors.Is(err, ErrPlaintextServer) || !t.credentials.cfg.OptionalTLS {
		return resp, err
	}
	t.markPlaintext(r.URL.Host)
	return t.send(r, "http", false)
}

func (t *transport) send(r *http.Request, scheme string, withTokens bool) (_ *http.Response, err error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = scheme
	if r.GetBody != nil {
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
	if tokens := t.credentials.tokens.get(); withTokens && len(tokens) > 0 {
		r.Header.Set("Authorization", "Bearer "+tokens[0])
	}
	if tokens := t.credentials.peerTokens.get(); withTokens && len(tokens) > 0 {
		r.Header.Set(peerHeader, tokens[0])
	}
	return t.base.RoundTrip(r)
}

// wasPlaintext reports whether a server lacked TLS a moment ago. This saves a failed handshake for each query.
func (t *transport) wasPlaintext(address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.plaintext[address]) < reloadInterval
}

func (t *transport) markPlaintext(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.plaintext, func(_ string, at time.Time) bool { return time.Since(at) >= reloadInterval })
	t.plaintext[address] = time.Now()
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *transport) CloseIdleConnections() { t.base.CloseIdleConnections() }
