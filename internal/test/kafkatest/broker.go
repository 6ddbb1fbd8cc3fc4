package kafkatest

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Broker is a real Kafka of one node, or a node of a [Cluster], in a temporary directory of its own. Its methods may be
// called from several goroutines; those that change its state then take turns.
type Broker struct {
	*site
	node    string // its directory
	addr    string
	started []string // the arguments of the first start, for Restart
}

// Option configures a real broker.
type Option func(*options)

type options struct {
	start    []string
	version  string // of Kafka; empty for that of pom.xml
	severing bool   // of a cluster: see Severable
	from     []string
}

// Set adds a setting of the broker, written "key=value" as in Kafka's server.properties.
func Set(setting string) Option {
	return func(o *options) { o.start = append(o.start, "--set", setting) }
}

// Heap sets the broker's heap, written as for Java's -Xmx. It is 512m unless set.
func Heap(size string) Option {
	return func(o *options) { o.start = append(o.start, "--heap", size) }
}

// Version chooses another version of Kafka, as "4.2.2".
func Version(v string) Option {
	return func(o *options) { o.version = v }
}

// From lets the nodes of a cluster go on from what Keep copied of each, in their order.
func From(dirs ...string) Option {
	return func(o *options) { o.from = dirs }
}

// Start starts a real broker that lives as long as the test, and skips the test where that is impossible (see [Skip]).
// Tests that neither hurt nor configure their broker are cheaper with [Shared].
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

// Shared returns the broker that all packages share in make test-integration. In a plain go test it starts one that dies with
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

// Launch is Start for programs that are not tests. The caller closes the broker; should it die before that, however it
// dies, the broker is killed and its directory removed.
func Launch(opts ...Option) (*Broker, error) {
	o := choose("512m", opts)
	s, err := newSite(o.version)
	if err != nil {
		return nil, err
	}
	b := &Broker{site: s, node: s.kafka(), started: o.start}
	if b.addr, err = b.locked("start", b.node, o.start...); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func choose(heap string, opts []Option) options {
	o := options{start: []string{"--heap", heap}}
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// Addr returns the broker's HOST:PORT, which stays the same over restarts.
func (b *Broker) Addr() string { return b.addr }

// Addrs returns Addr in the form that clients and this package's helpers take.
func (b *Broker) Addrs() []string { return []string{b.addr} }

// Stop shuts the broker down cleanly. Restart starts it again with its data.
func (b *Broker) Stop() error { return b.verb("stop") }

// Kill9 crashes the broker. Restart starts it again with its data.
func (b *Broker) Kill9() error { return b.verb("kill9") }

// Pause stops the broker's process: connections stay open and are not answered.
func (b *Broker) Pause() error { return b.verb("pause") }

// Resume lets a paused broker go on.
func (b *Broker) Resume() error { return b.verb("resume") }

// Restart starts the broker after Stop or Kill9, and stops it cleanly first if it runs. It returns when the broker
// takes connections.
func (b *Broker) Restart() error {
	if err := b.verb("stop"); err != nil {
		return err
	}
	// Settings are kept in the broker's directory, but adding one again does no harm: the last wins.
	_, err := b.locked("start", b.node, b.started...)
	return err
}

// Keep crashes the broker and copies its data, settings and log into a new directory, for somebody to look at.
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
