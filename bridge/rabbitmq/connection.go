package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirstream/weir/stream"
)

// A Dialer opens a new connection. The bridge calls it whenever it needs one, possibly concurrently, and closes the connection itself.
// Its errors are retried unless they are [stream.Permanent]. The connection must not have automatic recovery enabled, because
// delivery tags and publisher confirms do not carry over to a recovered channel.
type Dialer func(ctx context.Context) (*amqp.Connection, error)

// URL returns a Dialer for an amqp:// or amqps:// URL, which may set the heartbeat and TLS files as query parameters.
func URL(url string) Dialer {
	return func(context.Context) (*amqp.Connection, error) {
		if _, err := amqp.ParseURI(url); err != nil { // the error may quote the password
			return nil, stream.Permanent(errors.New("invalid RabbitMQ URL: write it as amqp://user:password@host:5672/vhost, and " +
				"percent-encode special characters"))
		}
		return amqp.Dial(url)
	}
}

const (
	closeTimeout = 5 * time.Second  // for a clean close, after which the socket is closed
	idleTimeout  = 30 * time.Second // after which a pool closes an unused connection
	maxShortText = 255              // AMQP's limit on names, routing keys and text properties, in bytes
)

// A link is a connection with one channel. Each user of a channel gets its own connection, because closing the connection is the only
// way to interrupt a call of the client.
type link struct {
	conn    *amqp.Connection
	channel *amqp.Channel
	closed  chan *amqp.Error
	returns chan amqp.Return // nil until the channel is in confirm mode
}

// connect opens a link and passes it to setup. It returns as soon as ctx is done, even if the dialer or the server does not respond.
func connect(ctx context.Context, dial Dialer, setup func(*link) error) (*link, error) {
	if dial == nil {
		return nil, stream.Permanent(errors.New("the RabbitMQ dialer is nil; pass one such as rabbitmq.URL"))
	}
	l, result := &link{}, make(chan error)
	go func() {
		err := l.open(ctx, dial, setup)
		select {
		case result <- err:
			if err == nil {
				return
			}
		case <-ctx.Done():
		}
		l.close()
	}()
	select {
	case err := <-result:
		if err != nil {
			return nil, err
		}
		return l, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("cannot connect to RabbitMQ: %w", ctx.Err())
	}
}

func (l *link) open(ctx context.Context, dial Dialer, setup func(*link) error) error {
	conn, err := dial(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("cannot connect to RabbitMQ: %w", err)
	case conn == nil:
		return stream.Permanent(errors.New("the RabbitMQ dialer returned neither a connection nor an error"))
	}
	if l.conn = conn; conn.IsRecoveryEnabled() {
		return stream.Permanent(errors.New("the RabbitMQ connection has automatic recovery enabled; remove Config.Recovery, because the " +
			"bridge reconnects by itself"))
	}
	defer context.AfterFunc(ctx, l.abort)()
	if l.channel, err = conn.Channel(); err != nil {
		return fmt.Errorf("cannot open a RabbitMQ channel: %w", err)
	}
	l.closed = l.channel.NotifyClose(make(chan *amqp.Error, 1))
	if setup == nil {
		return nil
	}
	return setup(l)
}

// run calls f, which uses the link. If ctx is done first, run aborts the link and returns while f may still be running.
func (l *link) run(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		go l.abort()
		return fmt.Errorf("RabbitMQ has not responded; it may be unreachable, or blocked by a memory or disk alarm: %w", ctx.Err())
	}
}

// cause returns the reason why the channel was closed, or else err. Only the first call can see the reason.
func (l *link) cause(err error) error {
	if !l.channel.IsClosed() {
		return err
	}
	select {
	case reason := <-l.closed:
		if reason != nil {
			return reason
		}
	case <-time.After(closeTimeout): // the client marks the channel as closed just before it reports the reason
	}
	return err
}

func (l *link) abort() { _ = l.conn.CloseDeadline(time.Now()) }

// close closes the channel first, whose reply shows that the server has processed the acknowledgements sent before.
func (l *link) close() {
	if l.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = l.run(ctx, func() error { // after a failed close the server requeues what was not acknowledged
		if l.channel != nil {
			_ = l.channel.Close()
		}
		return l.conn.CloseDeadline(time.Now().Add(closeTimeout))
	})
}

// hasCode reports whether err is an AMQP exception with the given reply code.
func hasCode(err error, code int) bool {
	var exception *amqp.Error
	return errors.As(err, &exception) && exception.Code == code
}

// A pool lends a limited number of links. It closes idle ones, because nothing tells a target of Into that its app has stopped.
type pool struct {
	dial  Dialer
	setup func(*link) error
	slots chan struct{} // one element per link in use

	mu   sync.Mutex
	idle []idleLink // most recently used last
}

type idleLink struct {
	*link
	expiry *time.Timer // closes the link; whoever stops it in time owns the link
}

func newPool(dial Dialer, size int, setup func(*link) error) *pool {
	return &pool{dial: dial, setup: setup, slots: make(chan struct{}, size)}
}

// use calls f with a link as [link.run] does. The link is reused afterwards unless ctx is done or its channel is closed.
func (p *pool) use(ctx context.Context, f func(*link) error) error {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return fmt.Errorf("all connections to RabbitMQ are busy: %w", ctx.Err())
	}
	l := p.takeIdle()
	if l == nil {
		var err error
		if l, err = connect(ctx, p.dial, p.setup); err != nil {
			return err
		}
	}
	err := l.run(ctx, func() error { return f(l) })
	if ctx.Err() != nil || l.channel.IsClosed() {
		go l.close()
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, idleLink{l, time.AfterFunc(idleTimeout, l.close)})
	return err
}

// takeIdle returns an open link, or nil if there is none.
func (p *pool) takeIdle() *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		last := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if !last.expiry.Stop() {
			continue
		}
		if !last.channel.IsClosed() {
			return last.link
		}
		go last.close()
	}
	return nil
}
