package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A link connects one process to the brokers. It can be cut permanently (a crash), refuse connections temporarily, or
// block traffic (a process pause).
type link struct {
	net *kfake.VirtualNetwork
	// distances replaces the random latencies by a fixed one for each broker address, in both directions. It may be nil.
	distances map[string]time.Duration
	// failedDial is how long a dial takes to fail. Without transactions, franz-go requests a producer ID again without a backoff, which
	// would stop simulated time after a crash.
	failedDial time.Duration

	mu      sync.Mutex // guards the fields below; never held while blocking
	rng     *rand.Rand // generates delays
	conns   map[*conn]bool
	state   linkState
	changed chan struct{} // closed when state changes
	dropKey int16         // API key whose next response is dropped, or -1
}

type linkState int

const (
	up      linkState = iota
	blocked           // traffic stalls without errors
	down              // connections are refused
	dead              // the process has crashed
)

func newLink(n *kfake.VirtualNetwork, rng *rand.Rand) *link {
	return &link{net: n, rng: rng, conns: map[*conn]bool{}, changed: make(chan struct{}), dropKey: -1}
}

var (
	errDead = errors.New("the process is dead")
	errDown = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
)

// set changes the state. Entering down or dead breaks all connections.
func (l *link) set(s linkState) {
	l.mu.Lock()
	var lost []*conn
	if l.state != dead {
		l.state = s
		close(l.changed)
		l.changed = make(chan struct{})
		if s == down || s == dead {
			for c := range l.conns {
				lost = append(lost, c)
			}
		}
	}
	l.mu.Unlock()
	for _, c := range lost {
		c.abandon()
	}
}

// setFor enters state s and returns to up after d.
func (l *link) setFor(s linkState, d time.Duration) {
	l.set(s)
	time.AfterFunc(d, func() { l.set(up) })
}

// dropResponse breaks the connection in place of the next response of type k.
func (l *link) dropResponse(k kmsg.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropKey = int16(k)
}

// shouldDrop reports whether the response to request must be dropped.
func (l *link) shouldDrop(request []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(request) < 6 || int16(binary.BigEndian.Uint16(request[4:])) != l.dropKey { // the API key follows the length
		return false
	}
	l.dropKey = -1
	return true
}

// waitUnblocked waits while the link is blocked.
func (l *link) waitUnblocked(done <-chan struct{}) error {
	for {
		l.mu.Lock()
		state, changed := l.state, l.changed
		l.mu.Unlock()
		switch state {
		case up:
			return nil
		case down:
			return errDown
		case dead:
			return errDead
		}
		select {
		case <-changed:
		case <-done:
			return net.ErrClosed
		}
	}
}

// delay returns a random network latency, usually below 3 ms and occasionally up to 200 ms.
func (l *link) delay(address string) time.Duration {
	if l.distances != nil {
		return l.distances[address]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rng.IntN(50) == 0 {
		return time.Duration(l.rng.IntN(200)) * time.Millisecond
	}
	return time.Duration(l.rng.IntN(3000)) * time.Microsecond
}

// dial is the link's kgo.Dialer.
func (l *link) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if err := l.waitUnblocked(ctx.Done()); err != nil {
		wait(l.failedDial)
		return nil, err
	}
	under, err := l.net.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: under, link: l, address: address, closed: make(chan struct{})}
	l.mu.Lock()
	refused := l.state == down || l.state == dead
	if !refused {
		l.conns[c] = true
	}
	l.mu.Unlock()
	if refused {
		return nil, errors.Join(errDown, under.Close())
	}
	return c, nil
}

// A conn is a connection through a link.
type conn struct {
	net.Conn
	link     *link
	address  string
	once     sync.Once
	closed   chan struct{}
	dropNext atomic.Bool // drop the next response
}

// Read withholds received data while the link is blocked.
func (c *conn) Read(b []byte) (int, error) {
	select {
	case <-c.closed:
		return 0, net.ErrClosed
	default:
	}
	n, err := c.Conn.Read(b)
	// franz-go can hold a mutex while it waits for a read that it has interrupted. Sleeping then would stop simulated time.
	if distance := c.link.distances[c.address]; distance > 0 && err == nil {
		select {
		case <-time.After(distance):
		case <-c.closed:
		}
	}
	if perr := c.link.waitUnblocked(c.closed); perr != nil {
		return 0, perr
	}
	if c.dropNext.Load() {
		c.abandon()
		return 0, syscall.ECONNRESET
	}
	return n, err
}

// Write sends b after a simulated latency.
func (c *conn) Write(b []byte) (int, error) {
	t := time.NewTimer(c.link.delay(c.address))
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.closed:
		return 0, net.ErrClosed
	}
	if err := c.link.waitUnblocked(c.closed); err != nil {
		return 0, err
	}
	if c.link.shouldDrop(b) {
		c.dropNext.Store(true)
	}
	return c.Conn.Write(b)
}

// Close closes the connection, unless it was abandoned.
func (c *conn) Close() error {
	if !c.markClosed() {
		return nil
	}
	return c.Conn.Close()
}

// markClosed makes the connection unusable and reports whether this was the first call.
func (c *conn) markClosed() (first bool) {
	c.once.Do(func() {
		first = true
		close(c.closed)
		c.link.mu.Lock()
		delete(c.link.conns, c)
		c.link.mu.Unlock()
	})
	return first
}

// abandon breaks the connection without notifying the broker, as when a machine fails. A normal close would trigger a
// bug in the embedded broker: it never expires a member that disconnects during JoinGroup.
func (c *conn) abandon() {
	if !c.markClosed() {
		return
	}
	_ = c.Conn.SetDeadline(time.Unix(0, 0)) // interrupts pending I/O
	go func() {
		wait(time.Millisecond)
		_ = c.Conn.SetDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, c.Conn) // until the broker shuts down
		c.Conn.Close()
	}()
}
