package client

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// dialTimeout bounds connecting and the TLS handshake. It equals franz-go's default.
const dialTimeout = 10 * time.Second

// rawConnKey is a context key that makes TLSDialer skip the handshake. The value is a *bool, which the dialer sets to
// signal that it normally uses TLS.
type rawConnKey struct{}

// TLSDialer returns a dial function for kgo.Dialer that calls config for each connection. Unlike kgo.DialTLSConfig, it
// allows the TLS configuration to change.
func TLSDialer(config func() *tls.Config) func(ctx context.Context, network, address string) (net.Conn, error) {
	direct := &net.Dialer{Timeout: dialTimeout}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if secured, ok := ctx.Value(rawConnKey{}).(*bool); ok {
			*secured = true
			return direct.DialContext(ctx, network, address)
		}
		return (&tls.Dialer{NetDialer: direct, Config: config()}).DialContext(ctx, network, address) // sets ServerName
	}
}
