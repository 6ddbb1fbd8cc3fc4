package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"sync"
)

// Severable routes traffic between nodes, and from clients that dial with [Through], over proxies that [Cluster.Sever]
// can block. It requires Linux, because each node and client uses its own loopback address.
func Severable() Option {
	return func(o *options) { o.severable = true }
}

// Client returns the ID of the nth client for [Cluster.Sever]. Nodes are identified by their node ID.
func Client(n int) int { return 100 + n }

// maxClients is the number of clients for which proxies are started.
const maxClients = 8

// A proxySet forwards TCP traffic between nodes and clients.
type proxySet struct {
	mu        sync.Mutex
	cuts      map[link]chan struct{} // guarded by mu; closed when the link heals
	listeners []net.Listener
	running   sync.WaitGroup
	ended     context.Context // cancellation closes all connections
	end       context.CancelFunc
	forward   func(to, from net.Conn, on link) // one direction of a connection; set before the first listener starts
}

// A link identifies a pair of nodes or clients, lower ID first.
type link [2]int

func between(a, b int) link { return link{min(a, b), max(a, b)} }

// proxyHost returns the loopback address through which a node or client reaches all nodes.
func proxyHost(party int) string { return fmt.Sprintf("127.0.%d.1", party) }

// portsInListeners extracts a node's client, inter-broker and controller ports.
var portsInListeners = regexp.MustCompile(`(?m)^listeners=PLAINTEXT://.*:(\d+),PEERS://.*:(\d+),CONTROLLER://.*:(\d+)$`)

func newProxySet() *proxySet {
	w := &proxySet{cuts: map[link]chan struct{}{}}
	w.ended, w.end = context.WithCancel(context.Background())
	w.forward = w.copy
	return w
}

// startProxies starts the proxies for all links. The nodes must not be running yet.
func startProxies(nodes []*Broker) (*proxySet, error) {
	w := newProxySet()
	for i, b := range nodes {
		to := i + 1
		text, err := os.ReadFile(filepath.Join(b.node, "extra.properties"))
		ports := portsInListeners.FindSubmatch(text)
		if err == nil && ports == nil {
			err = errors.New("node without listeners")
		}
		for from := 1; from <= len(nodes) && err == nil; from++ {
			err = errors.Join(w.listen(from, to, string(ports[2])), w.listen(from, to, string(ports[3])))
		}
		for n := 0; n < maxClients && err == nil; n++ {
			err = w.listen(Client(n), to, string(ports[1]))
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(b.node, "hosts"), []byte(proxyHost(to)+" peers\n127.0.0.1 localhost\n"), 0o600)
		}
		if err != nil {
			w.close()
			return nil, err
		}
	}
	return w, nil
}

// listen starts a proxy from one node or client to a port of a node.
func (w *proxySet) listen(from, to int, port string) error {
	l, err := net.Listen("tcp", net.JoinHostPort(proxyHost(from), port))
	if err != nil {
		return err
	}
	w.listeners = append(w.listeners, l)
	w.running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			w.running.Go(func() { w.connect(c, between(from, to), net.JoinHostPort("127.0.0.1", port)) })
		}
	})
	return nil
}

// connect proxies a connection until both sides have closed it.
func (w *proxySet) connect(in net.Conn, on link, addr string) {
	defer in.Close()
	w.waitConnected(on)
	out, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer out.Close()
	defer context.AfterFunc(w.ended, func() { in.Close(); out.Close() })()
	var back sync.WaitGroup
	back.Go(func() { w.forward(in, out, on) })
	w.forward(out, in, on)
	back.Wait()
}

// copy forwards one direction of a connection, including EOF. Data on a severed link is delayed until it heals, not
// dropped.
func (w *proxySet) copy(to, from net.Conn, on link) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		w.waitConnected(on)
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				from.Close()
				return
			}
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				to.Close()
			} else if c, ok := to.(*net.TCPConn); ok {
				_ = c.CloseWrite()
			}
			return
		}
	}
}

// waitConnected blocks while a link is severed.
func (w *proxySet) waitConnected(on link) {
	w.mu.Lock()
	cut := w.cuts[on]
	w.mu.Unlock()
	if cut != nil {
		select {
		case <-cut:
		case <-w.ended.Done():
		}
	}
}

func (w *proxySet) close() {
	w.end()
	for _, l := range w.listeners {
		l.Close()
	}
	w.running.Wait()
}

// Sever simulates a network partition between two nodes, or a node and a [Client]. Connections stay open, but data is
// delayed until heal is called. The cluster must be [Severable].
func (c *Cluster) Sever(a, b int) (heal func()) {
	on, cut := between(a, b), make(chan struct{})
	c.proxies.mu.Lock()
	defer c.proxies.mu.Unlock()
	if c.proxies.cuts[on] != nil {
		return func() {} // only the first caller can heal the link
	}
	c.proxies.cuts[on] = cut
	return sync.OnceFunc(func() {
		c.proxies.mu.Lock()
		defer c.proxies.mu.Unlock()
		delete(c.proxies.cuts, on)
		close(cut)
	})
}

// Through returns the dialer for the nth client of a [Severable] cluster. It also works from another process.
func Through(n int) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(proxyHost(Client(n)), port))
	}
}
