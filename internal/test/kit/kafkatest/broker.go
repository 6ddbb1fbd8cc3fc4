package kafkatest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Broker is a real single-node Kafka, or one node of a [Cluster], in a temporary directory. It is safe for concurrent
// use; methods that change its state are serialized.
type Broker struct {
	*site
	node      string // node directory
	addr      string
	startArgs []string // the arguments of the first start, for Restart
}

// Option configures a real broker.
type Option func(*options)

type options struct {
	start     []string
	version   string // Kafka version; empty selects the one in pom.xml
	severable bool   // see Severable
	delayable bool   // see Delayable
	from      []string
}

// Set adds a setting of the broker, written "key=value" as in Kafka's server.properties.
func Set(setting string) Option {
	return func(o *options) { o.start = append(o.start, "--set", setting) }
}

// Heap sets the broker's heap, written as for Java's -Xmx. It is 512m unless set.
func Heap(size string) Option {
	return func(o *options) { o.start = append(o.start, "--heap", size) }
}

// Version selects a Kafka version, such as "4.2.2".
func Version(v string) Option {
	return func(o *options) { o.version = v }
}

// From starts a cluster from directories saved by [Broker.Keep], one per node in node order.
func From(dirs ...string) Option {
	return func(o *options) { o.from = dirs }
}

// Start starts a real broker for the duration of the test, or calls [Skip] if prerequisites are missing. [Shared] is
// cheaper for tests that neither disrupt nor configure the broker.
func Start(t testing.TB, opts ...Option) *Broker {
	t.Helper()
	Require(t, Missing())
	b, err := Launch(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the broker's log ends with:\n%s", b.logTail())
		}
		b.Close()
	})
	return b
}

var shared struct {
	sync.Mutex
	broker *Broker
	err    error
}

// sharedEnv holds the address and the directory of a broker that a parent process owns.
const sharedEnv = "WEIR_TEST_KAFKA"

// Env returns the environment entry that makes [Shared] return this broker in a child process.
func (b *Broker) Env() string { return sharedEnv + "=" + b.addr + " " + b.home }

// Shared returns the broker that all packages share in make test-integration. Under go test it starts one that dies with
// the process. Tests must use topic, group and transaction names that are unique in the repository, and must not stop, kill,
// pause or close the broker.
func Shared(t testing.TB) *Broker {
	t.Helper()
	Require(t, Missing())
	shared.Lock()
	defer shared.Unlock()
	if shared.broker == nil && shared.err == nil {
		if addr, home, ok := strings.Cut(os.Getenv(sharedEnv), " "); ok {
			s := &site{home: home}
			shared.broker = &Broker{site: s, node: s.kafka(), addr: addr}
		} else {
			shared.broker, shared.err = Launch()
		}
	}
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.broker
}

// Launch is [Start] for programs other than tests. The caller must close the broker. If the calling process dies first,
// the broker is killed and its directory removed.
func Launch(opts ...Option) (*Broker, error) {
	o := applyOptions("512m", opts)
	s, err := newSite(o.version, 1)
	if err != nil {
		return nil, err
	}
	b := &Broker{site: s, node: s.kafka(), startArgs: o.start}
	if b.addr, err = b.locked("start", b.node, o.start...); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func applyOptions(heap string, opts []Option) options {
	o := options{start: []string{"--heap", heap}}
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// Addr returns the broker's HOST:PORT, which stays the same over restarts.
func (b *Broker) Addr() string { return b.addr }

// Addrs returns Addr as a list of seed brokers.
func (b *Broker) Addrs() []string { return []string{b.addr} }

// Pid returns the process ID of the running broker.
func (b *Broker) Pid() (int, error) {
	text, err := os.ReadFile(filepath.Join(b.node, "pid"))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// Stop shuts the broker down cleanly. Restart starts it again with its data.
func (b *Broker) Stop() error { return b.verb("stop") }

// Kill9 crashes the broker. Restart starts it again with its data.
func (b *Broker) Kill9() error { return b.verb("kill9") }

// Pause suspends the broker's process. Connections stay open, but requests get no response.
func (b *Broker) Pause() error { return b.verb("pause") }

// Resume continues a paused broker.
func (b *Broker) Resume() error { return b.verb("resume") }

// Restart starts the broker with its existing data, stopping it first if it is running. It returns once the broker
// accepts connections.
func (b *Broker) Restart() error {
	if err := b.verb("stop"); err != nil {
		return err
	}
	// Settings are kept in the broker's directory, but adding one again does no harm: the last wins.
	_, err := b.locked("start", b.node, b.startArgs...)
	return err
}

// Keep kills the broker and copies its data, configuration and log to a new directory for debugging.
func (b *Broker) Keep(dir string) error {
	if err := b.Kill9(); err != nil {
		return err
	}
	return os.CopyFS(dir, os.DirFS(b.node))
}

func (b *Broker) verb(verb string) error {
	_, err := b.locked(verb, b.node)
	return err
}

func (b *Broker) logTail() string {
	text, err := os.ReadFile(filepath.Join(b.node, "broker.log"))
	if err != nil {
		return err.Error()
	}
	const size = 4 << 10
	return string(text[max(0, len(text)-size):])
}
