package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// peerHeader carries the peer token.
const peerHeader = "Weir-Peer-Token"

// Reasons for refusing a request.
var (
	ErrTLSRequired     = errors.New("the query port requires TLS")
	ErrUnauthenticated = errors.New("the query port requires authentication")
)

// Status returns the HTTP status of a refusal, and sets the headers that the status requires. An error that is not from
// Authenticate means that the client has reached a limit.
func Status(h http.Header, err error) int {
	switch {
	case errors.Is(err, ErrTLSRequired):
		h.Set("Upgrade", "TLS/1.2, HTTP/1.1")
		return http.StatusUpgradeRequired
	case errors.Is(err, ErrUnauthenticated):
		h.Set("WWW-Authenticate", "Bearer")
		return http.StatusUnauthorized
	}
	h.Set("Retry-After", "1")
	return http.StatusServiceUnavailable
}

// Caller describes the sender of a request.
type Caller struct {
	Name   string // for per-client limits: the IP address, and the subject of a valid client certificate
	IsPeer bool   // it presented a peer token
	// Tolerated is why the request would have been refused if TLS and authentication were not optional, or nil.
	Tolerated error
}

// Authenticate identifies the sender of a request. The error wraps ErrTLSRequired or ErrUnauthenticated.
func (c *Credentials) Authenticate(r *http.Request) (Caller, error) {
	caller := Caller{Name: hostOf(r.RemoteAddr)}
	if c.cfg.ServesTLS() && r.TLS == nil {
		if caller.Tolerated = ErrTLSRequired; !c.cfg.OptionalTLS {
			return caller, ErrTLSRequired
		}
	}
	caller.IsPeer = containsToken(c.peerTokens.get(), r.Header.Get(peerHeader))
	if !c.cfg.Authenticates() {
		return caller, nil
	}
	var problems []string
	if c.cfg.ClientCAFile != "" {
		subject, err := c.verifyClient(r)
		if err == nil {
			caller.Name = subject + " at " + caller.Name
			return caller, nil
		}
		problems = append(problems, err.Error())
	}
	if c.cfg.HasToken() {
		switch scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); {
		case !strings.EqualFold(scheme, "Bearer"):
			problems = append(problems, "the request has no bearer token")
		case containsToken(c.tokens.get(), strings.TrimSpace(token)):
			return caller, nil
		default:
			problems = append(problems, "the bearer token is not valid")
		}
	}
	err := fmt.Errorf("%w: %s", ErrUnauthenticated, strings.Join(problems, ", and "))
	if !c.cfg.OptionalAuth {
		return caller, err
	}
	caller.Tolerated = err
	return caller, nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address) // cannot fail for a TCP connection
	return host
}

// verification caches the result of verifying the client certificate of one connection.
type verification struct {
	mu  sync.Mutex
	at  time.Time
	err error
}

type verificationKey struct{}

// ConnContext is the function for http.Server.ConnContext. Without it, every request verifies the client certificate.
func ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, verificationKey{}, new(verification))
}

// verifyClient returns the subject of a valid client certificate. The handshake proves only that the client has the
// key. Verifying the chain here makes expiry and the removal of a CA apply to open connections too.
func (c *Credentials) verifyClient(r *http.Request) (subject string, err error) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return "", errors.New("the connection has no client certificate")
	}
	chain := r.TLS.PeerCertificates
	v, ok := r.Context().Value(verificationKey{}).(*verification)
	if !ok {
		v = new(verification)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.at) >= reloadInterval {
		opts := x509.VerifyOptions{
			Roots: c.clientRoots.get(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}
		for _, cert := range chain[1:] {
			opts.Intermediates.AddCert(cert)
		}
		_, err := chain[0].Verify(opts)
		v.at, v.err = time.Now(), prefix("the client certificate is not valid", err)
	}
	return chain[0].Subject.String(), v.err
}

// serverTLS returns the TLS configuration of the query port, or nil if it serves only plaintext.
func (c *Credentials) serverTLS() *tls.Config {
	if !c.cfg.ServesTLS() {
		return nil
	}
	config := &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.cert.get(), nil },
	}
	if c.cfg.ClientCAFile != "" {
		config.ClientAuth = tls.RequestClientCert // see verifyClient
		config.SessionTicketsDisabled = true      // a resumed session would keep a certificate that the client has replaced
	}
	return config
}
