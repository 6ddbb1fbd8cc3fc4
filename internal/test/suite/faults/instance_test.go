package faults

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A network connects one instance to the brokers. It can be cut permanently to simulate a crash, or blocked to simulate
// a process pause.
type network struct {
	onRequest func() // if not nil, called before each write

	mu    sync.Mutex
	conns map[net.Conn]bool
	cut   bool
	down  bool
	held  chan struct{} // non-nil while blocked; closed on release
}

// errCut is returned after a simulated crash. Clients do not retry it.
var errCut = errors.New("the process was killed")

// errDown mimics the operating system's connection-refused error.
var errDown = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}

func (n *network) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	if err := n.waitUnblocked(ctx.Done(), nil); err != nil {
		return nil, err
	}
	c, err := kafkatest.Dial(ctx, kind, addr)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.cut:
		return nil, errors.Join(errCut, c.Close())
	case n.down:
		c.Close()
		return nil, errDown
	}
	if n.conns == nil {
		n.conns = map[net.Conn]bool{}
	}
	n.conns[c] = true
	return &conn{Conn: c, n: n, closed: make(chan struct{})}, nil
}

// waitUnblocked waits until the network is released or the deadline passes.
func (n *network) waitUnblocked(done <-chan struct{}, deadline *atomic.Int64) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		n.mu.Lock()
		held, cut, down := n.held, n.cut, n.down
		n.mu.Unlock()
		switch {
		case cut:
			return errCut
		case down:
			return errDown
		case held == nil:
			return nil
		case deadline != nil && deadline.Load() != 0 && time.Now().UnixNano() > deadline.Load():
			return os.ErrDeadlineExceeded
		}
		select {
		case <-held:
		case <-tick.C:
		case <-done:
			return net.ErrClosed
		}
	}
}

// Cut closes all connections and permanently rejects new ones.
func (n *network) Cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = true
	for c := range n.conns {
		c.Close()
	}
	if n.held != nil {
		close(n.held)
		n.held = nil
	}
}

// Break closes all connections and rejects new ones until Mend is called.
func (n *network) Break() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = true
	for c := range n.conns {
		c.Close()
	}
}

// Mend undoes Break.
func (n *network) Mend() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = false
}

// Hold blocks traffic in both directions until release is called.
func (n *network) Hold() (release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	held := make(chan struct{})
	n.held = held
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.held == held {
			close(held)
			n.held = nil
		}
	})
}

type conn struct {
	net.Conn
	n           *network
	once        sync.Once
	closed      chan struct{}
	read, write atomic.Int64 // deadlines, ns since the epoch
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if perr := c.n.waitUnblocked(c.closed, &c.read); perr != nil {
		return 0, perr
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	if c.n.onRequest != nil {
		c.n.onRequest()
	}
	if err := c.n.waitUnblocked(c.closed, &c.write); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.read.Store(nanos(t))
	return c.Conn.SetReadDeadline(t)
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.write.Store(nanos(t))
	return c.Conn.SetWriteDeadline(t)
}

func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func (c *conn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		c.n.mu.Lock()
		defer c.n.mu.Unlock()
		delete(c.n.conns, c.Conn)
	})
	return c.Conn.Close()
}

// An instance simulates one run of an application process. Only its file system and its writes to Kafka outlive it.
type instance struct {
	t    *testing.T
	cfg  stream.Config
	top  func() *stream.Topology
	fs   *vfs.MemFS
	net  *network
	hook checkpoint.Hook

	purgeEvery, watchEvery time.Duration
	mostWaiting            int64 // backlog limit of a database sink

	app    *stream.App
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // result of Run; valid once ended is closed
	killed bool
}

// start starts an instance, using test defaults for unset Config fields.
func start(t *testing.T, i *instance, run func(*stream.App, context.Context) error) *instance {
	t.Helper()
	i.t = t
	if i.top == nil {
		i.top = job
	}
	if i.fs == nil {
		i.fs = vfs.NewCrashableMem()
	}
	if i.net == nil {
		i.net = &network{}
	}
	c := &i.cfg
	if c.StateDir == "" {
		c.StateDir = "state"
	}
	if c.Workers == 0 {
		c.Workers = 1
	}
	if c.CommitInterval == 0 {
		c.CommitInterval = 10 * time.Millisecond
	}
	if c.CheckpointAge == 0 {
		c.CheckpointAge = 20 * time.Millisecond
	}
	if c.MemoryLimit == 0 {
		c.MemoryLimit = 32 << 20
	}
	if c.Logger == nil {
		c.Logger = logger(t)
	}
	hooks.Override(c, hooks.Replacements{
		FS: disk.FS{MemFS: i.fs}, Hook: i.hook, Client: []kgo.Opt{kgo.Dialer(i.net.dial)}, PurgeEvery: i.purgeEvery, WatchEvery: i.watchEvery,
		MaxSinkLag:   i.mostWaiting,
		DrainTimeout: waitTimeout,
		BulkFrom:     1 + seedOf(t)%2*1_000_000, // half of all instances restore in bulk
	})
	var err error
	i.app, err = i.top().Build(*c)
	require.NoError(t, err)
	var ctx context.Context
	ctx, i.cancel = context.WithCancel(context.Background())
	i.ended = make(chan struct{})
	go func() {
		defer close(i.ended)
		i.err = run(i.app, ctx)
	}()
	t.Cleanup(func() {
		i.cancel()
		i.net.Cut()
		if !i.killed { // shutdown is slow without brokers
			<-i.ended
		}
	})
	return i
}

// wait waits for the instance to exit and returns its error.
func (i *instance) wait() error {
	i.t.Helper()
	select {
	case <-i.ended:
		return i.err
	case <-time.After(waitTimeout):
		var stacks strings.Builder
		if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err == nil {
			i.t.Log(stacks.String())
		}
		r, ctx := reader(i.t, i.cfg.Brokers)
		i.t.Logf("input lag: %v; repartition lag: %v", inputLag(ctx, r), unprocessed(ctx, r))
		i.t.Fatalf("the app did not exit within %v; ready: %v", waitTimeout, i.app.Ready())
		return nil
	}
}

// stop shuts the instance down and returns its error.
func (i *instance) stop() error {
	i.t.Helper()
	i.cancel()
	return i.wait()
}

// kill simulates a process crash and returns the surviving disk, with the given percentage of unsynced data. The
// instance's remaining goroutines can reach neither that disk nor the brokers.
func (i *instance) kill(unsynced int, seed int64) *vfs.MemFS {
	left := crashed(i.fs, unsynced, seed)
	i.net.Cut()
	i.killed = true
	i.cancel()
	return left
}

// ready returns nil once the instance runs all its tasks.
func (i *instance) ready() error {
	select {
	case <-i.ended:
		i.t.Fatalf("the app exited: %v", i.err)
	default:
	}
	return i.app.Ready()
}

// waitTimeout bounds every wait for an expected condition.
const waitTimeout = 5 * time.Minute

// crashed returns a post-crash copy of fs that retains the given percentage of unsynced data.
func crashed(fs *vfs.MemFS, unsynced int, seed int64) *vfs.MemFS {
	return disk.Crashed(fs, unsynced, uint64(seed))
}

// logger writes to the log of a test, which is shown if it fails.
func logger(t *testing.T) *slog.Logger {
	w := &writer{t: t}
	t.Cleanup(w.end)
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelInfo}))
}

// A writer writes to a test's log for as long as the test runs.
type writer struct {
	mu sync.Mutex
	t  *testing.T // nil after the test ends
}

func (w *writer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.t != nil {
		w.t.Logf("%s", b)
	}
	return len(b), nil
}

func (w *writer) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.t = nil
}

// withStateDB opens a copy of the state database on fs and passes it to f.
func withStateDB(t *testing.T, fs *vfs.MemFS, f func(*store.DB)) {
	t.Helper()
	copied := crashed(fs, 100, 0)
	db, err := store.Open(store.Options{Dir: "state", FS: copied, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	require.NoError(t, err)
	f(db)
	require.NoError(t, db.Close())
}
