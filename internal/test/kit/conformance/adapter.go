package conformance

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// A Guarantee is what a bridge claims besides losing nothing.
type Guarantee struct {
	ExactlyOnce bool // no message arrives twice
	Ordered     bool // the first copies of the messages of one key arrive in the order in which they were written
}

// A Message is a message or row of the other system.
type Message struct {
	Key     string
	Value   []byte            // printable ASCII, except in [Sink.Unacceptable]
	ID      string            // the event ID, a UUID
	Headers map[string]string // the trace context and one other header; received messages may have more
}

// A Backlog is the input that accumulates during an outage. The bridge's live heap must grow by less than 3/4 of its size.
type Backlog struct{ Messages, Bytes int } // Bytes is the size of each message; the default is 8,192 messages of 8 KiB

// A Server is one new queue, stream or table on a real server.
type Server interface {
	// Address returns the text from which Connect, in the child process, finds the queue. It must stay valid after a restart.
	Address() string
	// Stop kills the server, or makes it unreachable if it cannot keep its data.
	Stop() error
	// Start reverses Stop, and returns when the server accepts requests.
	Start() error
}

// A Publisher is a [Server] from which a source reads.
type Publisher interface {
	Server
	// Publish writes up to 1,000 messages with a plain client, in order and exactly once, and returns when they are durable.
	// It is called only while the server is running, but also after a restart, so it must be able to reconnect.
	Publish(ctx context.Context, messages []Message) error
}

// A Receiver is a [Server] to which a sink writes.
type Receiver interface {
	Server
	// Receive returns messages that it has not returned before, in the server's order, using a plain client. If there are none, it
	// returns within about a second. It is called only while the server is running, but also after a restart. The suite retries
	// errors.
	Receive(ctx context.Context) ([]Message, error)
}

// A Source describes a source of stream.Ingest.
type Source struct {
	Guarantee
	// Setup creates an empty queue whose messages are meant for the Kafka topic. It runs in the test process, once per subtest.
	Setup func(t *testing.T, topic string) Publisher
	// Connect returns the source. It runs in the child process, while the server is running.
	Connect func(ctx context.Context, address, topic string) (stream.Source, error)
	// Run, if set, replaces Connect and stream.Ingest, for a source that has its own entry point and no error policy.
	Run func(ctx context.Context, cfg stream.Config, address string) error
	// Decode, if set, extracts the key and value that were published from a record, for a source that encodes them, as rows are.
	Decode func(*kgo.Record) (key string, value []byte, err error)
	// NoHeaders declares that the source has no event IDs and headers.
	NoHeaders bool
	Backlog   Backlog
}

// A Sink describes a target of Stream.Into.
type Sink struct {
	Guarantee
	// Setup creates an empty queue. It runs in the test process, once per subtest.
	Setup func(t *testing.T) Receiver
	// Connect returns the target. It runs in the child process, while the server is running.
	Connect func(ctx context.Context, address string) (stream.Database[string, []byte], error)
	// Unacceptable lists messages that the target must reject, such as one that is too large for it. Each needs a distinct key, and
	// must be smaller than 900 kB, so that Kafka accepts it.
	Unacceptable []Message
	Backlog      Backlog
}
