package nats

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/stream"
)

// requestTimeout limits the wait for the server. NATS drops messages without notice, so only a timeout reveals a lost request.
const requestTimeout = 15 * time.Second

var (
	errDisconnected = errors.New("the connection to NATS is down")
	errNoResponse   = fmt.Errorf("NATS did not respond within %v; check the server and the user's permissions", requestTimeout)
)

// checkConnection returns a permanent error if js can never be used, and a transient one while it reconnects.
func checkConnection(js jetstream.JetStream) error {
	switch {
	case js == nil:
		return stream.Permanent(errors.New("the JetStream client is nil"))
	case js.Conn().IsClosed():
		return stream.Permanent(errors.New("the connection to NATS is closed; to outlast outages, connect with nats.MaxReconnects(-1)"))
	case !js.Conn().IsConnected():
		return errDisconnected
	}
	return nil
}

// An inbox receives the responses to requests that are sent without waiting. Only one goroutine may call next.
type inbox struct {
	conn         *natsgo.Conn
	prefix       string
	subscription *natsgo.Subscription
	messages     chan *natsgo.Msg
	reconnects   uint64 // the connection's count when the inbox was opened
}

// openInbox returns an inbox that buffers up to capacity messages. The client drops any more. The caller must close it.
func openInbox(conn *natsgo.Conn, capacity int) (in *inbox, err error) {
	in = &inbox{conn: conn, prefix: conn.NewInbox() + ".", messages: make(chan *natsgo.Msg, capacity), reconnects: conn.Stats().Reconnects}
	if !conn.IsConnected() {
		return nil, errDisconnected
	}
	if in.subscription, err = conn.ChanSubscribe(in.prefix+"*", in.messages); err != nil {
		return nil, fmt.Errorf("cannot subscribe to responses: %w", err)
	}
	return in, nil
}

// replySubject returns the subject for the response to the request with a number.
func (in *inbox) replySubject(request int) string { return in.prefix + strconv.Itoa(request) }

// requestOf returns the number of the request that m responds to, or -1.
func (in *inbox) requestOf(m *natsgo.Msg) int {
	if suffix, ok := strings.CutPrefix(m.Subject, in.prefix); ok {
		if n, err := strconv.Atoi(suffix); err == nil {
			return n
		}
	}
	return -1
}

// next waits for a message. It fails when the connection has been interrupted, since responses may then have been lost.
func (in *inbox) next(ctx context.Context) (*natsgo.Msg, error) {
	select {
	case m := <-in.messages:
		return m, nil
	default:
	}
	const interval = 250 * time.Millisecond
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for range requestTimeout / interval {
		select {
		case m := <-in.messages:
			return m, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
			if !in.conn.IsConnected() || in.conn.Stats().Reconnects != in.reconnects {
				return nil, errDisconnected
			}
		}
	}
	return nil, errNoResponse
}

func (in *inbox) close() {
	_ = in.subscription.Unsubscribe() // fails only if the connection is closed
}

// statusOf returns the status code of a control message from the server, or "". A stored message is never one: it has a reply
// subject, and may have any headers.
func statusOf(m *natsgo.Msg) string {
	if m.Reply != "" || len(m.Data) > 0 {
		return ""
	}
	return m.Header.Get(statusHeader)
}

// Status codes of control messages.
const (
	statusNoMessages   = "404"
	statusExpired      = "408"
	statusConflict     = "409"
	statusNoResponders = "503"
)
