package access

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"
)

// firstByteTimeout is how long a new connection may stay silent.
const firstByteTimeout = 5 * time.Second

// Listener wraps the listener of the query port. It closes a new connection if its IP address already has perAddress
// open ones, and then calls refused. With a certificate it accepts both TLS and plaintext, so that TLS can be turned on
// in a rolling restart and a plaintext client can be told what is wrong; Authenticate enforces TLS.
func (c *Credentials) Listener(inner net.Listener, perAddress int, refused func(address string)) net.Listener {
	limited := &limitedListener{Listener: inner, limit: perAddress, refused: refused, open: map[string]int{}}
	config := c.serverTLS()
	if config == nil {
		return limited
	}
	l := &detectingListener{Listener: limited, config: config, ready: make(chan accepted), closed: make(chan struct{})}
	go l.acceptLoop()
	return l
}

// limitedListener limits the open connections per IP address.
type limitedListener struct {
	net.Listener
	limit   int
	refused func(address string)

	mu   sync.Mutex
	open map[string]int // by IP address, without zeros; guarded by mu
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host := hostOf(conn.RemoteAddr().String())
		if l.add(host, 1) <= l.limit {
			return &countedConn{Conn: conn, release: sync.OnceFunc(func() { l.add(host, -1) })}, nil
		}
		l.add(host, -1)
		l.refused(host)
		conn.Close()
	}
}

func (l *limitedListener) add(host string, delta int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.open[host] + delta
	if l.open[host] = n; n == 0 {
		delete(l.open, host)
	}
	return n
}

type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// CloseWrite lets net/http deliver an error response before it closes a connection with unread input.
func (c *countedConn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(conn net.Conn) error {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// detectingListener tells TLS from plaintext by the first byte. Each connection waits for it in its own goroutine, so
// that a silent client delays no other.
type detectingListener struct {
	net.Listener
	config *tls.Config
	ready  chan accepted
	closed chan struct{}
	once   sync.Once // closes closed
}

type accepted struct {
	conn net.Conn
	err  error
}

func (l *detectingListener) acceptLoop() {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			go l.detect(conn)
		} else if !l.deliver(accepted{err: err}) { // http.Server backs off after a temporary error, and closes l after any other
			return
		}
	}
}

func (l *detectingListener) detect(conn net.Conn) {
	const handshakeRecord = 0x16
	first := make([]byte, 1)
	_ = conn.SetReadDeadline(time.Now().Add(firstByteTimeout)) // if the connection is broken, the read fails
	if _, err := io.ReadFull(conn, first); err != nil || conn.SetReadDeadline(time.Time{}) != nil {
		conn.Close()
		return
	}
	var detected net.Conn = &peekedConn{Conn: conn, unread: first}
	if first[0] == handshakeRecord {
		detected = tls.Server(detected, l.config)
	}
	if !l.deliver(accepted{conn: detected}) {
		conn.Close()
	}
}

// deliver passes a to Accept. It returns false if the listener is closed.
func (l *detectingListener) deliver(a accepted) bool {
	select {
	case l.ready <- a:
		return true
	case <-l.closed:
		return false
	}
}

func (l *detectingListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *detectingListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// peekedConn is a connection whose first bytes have been read already.
type peekedConn struct {
	net.Conn
	unread []byte
}

func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *peekedConn) CloseWrite() error { return closeWrite(c.Conn) }
