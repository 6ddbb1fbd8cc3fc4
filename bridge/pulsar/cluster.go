package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/weirstream/weir/stream"
)

// requestTimeout bounds one request to a broker.
const requestTimeout = 30 * time.Second

// A Cluster says how to connect to Pulsar.
type Cluster struct {
	// Client has the service URL, and the TLS and authentication settings. The bridge creates its own clients from it. They log nothing
	// unless Client.Logger is set.
	Client pulsargo.ClientOptions

	// AdminURL is the web service URL, such as https://pulsar.example.com:8443.
	AdminURL string

	// AdminTransport sends the requests to AdminURL. By default they use the TLS settings of Client, always with verification of the host
	// name unless insecure connections are allowed, and its token, OAuth 2, basic or TLS authentication.
	AdminTransport http.RoundTripper
}

// newClient returns a client that reports to events. It opens no connection.
func (c Cluster) newClient(events clientEvents) (pulsargo.Client, error) {
	options := c.Client
	options.Logger = clientLog{Logger: cmp.Or(options.Logger, log.DefaultNopLogger()), events: events}
	options.MemoryLimitBytes = -1     // the bridge limits what is in flight
	options.EnableTransaction = false // would connect to the coordinators
	provider, err := initializedProvider(options.Authentication)
	if err != nil {
		return nil, err
	}
	options.Authentication = provider
	client, err := pulsargo.NewClient(options)
	if err != nil {
		return nil, stream.Permanent(fmt.Errorf("invalid Cluster.Client: %w", err))
	}
	return client, nil
}

var errDisconnected = errors.New("the connection to the broker was closed")

// onDisconnect returns a BackOffPolicyFunc that calls fail, which is the client's only notice of a lost connection.
//
// The bridge never lets the client reconnect. It would create a topic or subscription that has been deleted, resume a consumer at a
// cursor that nobody has checked, and send a producer's messages after earlier ones have timed out.
func onDisconnect(fail context.CancelCauseFunc) func() backoff.Policy {
	return func() backoff.Policy {
		fail(errDisconnected)
		return backoff.NewDefaultBackoff()
	}
}

// never is the period of the client's background work that the bridge does itself.
const never = 100 * 365 * 24 * time.Hour

// create calls a constructor of the client, which has no context. If ctx ends first, the result is closed when it arrives.
func create[T interface{ Close() }](ctx context.Context, constructor func() (T, error)) (none T, _ error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	go func() {
		value, err := constructor()
		select {
		case done <- result{value, err}:
		case <-ctx.Done():
			if err == nil {
				value.Close()
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// closeClient does not wait for a broker that has stopped responding.
func closeClient(client pulsargo.Client) {
	ctx, closed := context.WithTimeout(context.Background(), 2*time.Second)
	go func() {
		defer closed()
		client.Close()
	}()
	<-ctx.Done()
}
