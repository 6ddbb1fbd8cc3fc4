package client

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// dialTimeout is kgo's own, for a connection and its handshake.
const dialTimeout = 10 * time.Second

// bare is the key of a context that asks for a connection before TLS is talked on it.
// Its value is a *bool: whether it would be.
type bare struct{}

// Secured returns a kgo.Dialer that talks TLS as config says at each connection. A
// kgo.DialTLSConfig says the same for as long as the client lives.
func Secured(config func() *tls.Config) func(ctx context.Context, network, address string) (net.Conn, error) {
	direct := &net.Dialer{Timeout: dialTimeout}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if secured, ok := ctx.Value(bare{}).(*bool); ok {
			*secured = true
			return direct.DialContext(ctx, network, address)
		}
		return (&tls.Dialer{NetDialer: direct, Config: config()}).DialContext(ctx, network, address) // it sets the server's name
	}
}
