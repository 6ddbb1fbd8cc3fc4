package rabbitmq

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/rabbitmqtest"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func (f *fixture) sink(exchange string) *sink {
	return &sink{exchange: exchange, links: newPool(f.dial, 1, enableConfirms)}
}

func messagesWithKeys(keys ...string) (messages []mapping.Message) {
	for i, key := range keys {
		messages = append(messages, mapping.Message{ID: strconv.Itoa(i), Key: []byte(key), Body: []byte("value")})
	}
	return messages
}

func TestRecordsSurviveARoundTrip(t *testing.T) {
	f, at := newFixture(t, quorum), time.UnixMilli(1_700_000_000_123)
	headers := stream.Headers{
		{Key: "binary", Value: []byte{0, 0xff}}, {Key: "correlation-id", Value: []byte("c1")}, {Key: "empty", Value: []byte{}},
		{Key: "event-id", Value: []byte("e1")}, {Key: "null"},
	}
	encoder := mapping.Encoder[[]byte, []byte]{Keys: serde.Bytes, Values: serde.Bytes}
	for _, want := range []stream.Record[[]byte, []byte]{
		{Key: []byte{0xff, 0}, Value: []byte{0xfe}}, {Key: []byte("k"), Deleted: true}, {Value: []byte{}},
	} {
		want.Time, want.Headers = at, headers
		m, err := encoder.Message(want, "id")
		require.NoError(t, err)
		_, err = f.sink(f.name).Send(bounded(t), 0, []mapping.Message{m})
		require.NoError(t, err)
		d := f.drain()[0]
		require.Equal(t, []any{amqp.Persistent, "id", "c1"}, []any{d.DeliveryMode, d.MessageId, d.CorrelationId})
		got := (&source{}).record(&d)
		require.Equal(t, []any{want.Key, want.Value, at}, []any{got.Key, got.Value, got.Timestamp})
		require.Subset(t, got.Headers, headers)
	}
}

//weir:race
func TestUnroutableMessagesAreNotAccepted(t *testing.T) {
	f := newFixture(t, quorum)
	s := f.sink("")
	accepted, err := s.Send(bounded(t), 0, messagesWithKeys(f.name, "nowhere", f.name, "nowhere"))
	servertest.RequirePermanent(t, err, `routing key "nowhere" is unroutable`)
	require.Equal(t, []bool{true, false, true, false}, accepted)
	_, err = s.Send(bounded(t), 0, messagesWithKeys(f.name, f.name)) // no return is left over
	require.NoError(t, err)
	require.Len(t, f.drain(), 4)
}

func TestFullQueueIsATransientError(t *testing.T) {
	f := newFixture(t, amqp.Table{"x-max-length": 2, "x-overflow": "reject-publish"})
	accepted, err := f.sink(f.name).Send(bounded(t), 0, messagesWithKeys("a", "b", "c"))
	servertest.RequireTransient(t, err, "may be full")
	require.Equal(t, []bool{true, true, false}, accepted)
}

func TestMessagesThatRabbitMQCannotAcceptAreRejected(t *testing.T) {
	f := newFixture(t, nil)
	s := f.sink(f.name)
	for text, m := range map[string]mapping.Message{
		"larger than": {Body: make([]byte, rabbitmqtest.MaxMessageSize+1)},
		"frame_max":   {Headers: []stream.Header{{Key: "h", Value: make([]byte, 200_000)}}},
		"header name": {Headers: []stream.Header{{Key: strings.Repeat("h", 256)}}},
		"routing key": {Key: []byte(strings.Repeat("k", 256))},
	} {
		accepted, err := s.Send(bounded(t), 0, []mapping.Message{m})
		servertest.RequirePermanent(t, err, text)
		require.NotContains(t, accepted, true)
	}
	_, err := s.Send(bounded(t), 0, messagesWithKeys("a"))
	require.NoError(t, err)
	require.Len(t, f.drain(), 1)
}

// A closed channel would leave the other messages of the batch unconfirmed, and they would be repeated.
func TestReservedHeadersDoNotCloseTheChannel(t *testing.T) {
	f := newFixture(t, nil)
	s, messages := f.sink(f.name), messagesWithKeys("a", "b")
	for _, name := range []string{"CC", "BCC"} {
		messages[1].Headers = []stream.Header{{Key: name, Value: []byte("other")}}
		_, err := s.Send(bounded(t), 0, messages)
		servertest.RequirePermanent(t, err, "reserves the header name "+name)
	}
	messages[1].Headers = incoming(&amqp.Delivery{ReplyTo: directReplyTo, Headers: amqp.Table{"CC": []any{"other"}}}).Headers
	_, err := s.Send(bounded(t), 0, messages)
	require.NoError(t, err)
	got := f.drain()
	require.Len(t, got, 2)
	require.Equal(t, amqp.Table{"amqp-cc": `["other"]`, "amqp-reply-to": directReplyTo}, got[1].Headers)
}

func TestMissingExchangeBlamesNoMessage(t *testing.T) {
	f := newFixture(t, nil)
	require.NoError(t, f.sink(f.name).Check(bounded(t)))
	s := f.sink("missing")
	servertest.RequirePermanent(t, s.Check(bounded(t)), "exchange missing does not exist")
	_, err := s.Send(bounded(t), 0, messagesWithKeys("a"))
	servertest.RequireTransient(t, err, "NOT_FOUND")
}

// stallingConn stops writing, as a socket does while a resource alarm blocks its connection, until it is given a deadline.
type stallingConn struct {
	net.Conn
	stalled  atomic.Bool
	onStall  func()
	deadline chan struct{}
	once     sync.Once
}

func (c *stallingConn) Write(b []byte) (int, error) {
	if !c.stalled.Load() {
		return c.Conn.Write(b)
	}
	c.onStall()
	<-c.deadline
	return 0, os.ErrDeadlineExceeded
}

func (c *stallingConn) SetDeadline(at time.Time) error {
	if c.stalled.Load() {
		c.once.Do(func() { close(c.deadline) })
	}
	return c.Conn.SetDeadline(at)
}

//weir:race
func TestBlockedConnectionIsAbandonedWithItsContext(t *testing.T) {
	f := newFixture(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first := &stallingConn{onStall: cancel, deadline: make(chan struct{})}
	s := f.sink(f.name)
	s.links.dial = func(context.Context) (*amqp.Connection, error) {
		return amqp.DialConfig(f.server.URL()+patient, amqp.Config{Dial: func(network, address string) (_ net.Conn, err error) {
			first.Conn, err = net.Dial(network, address)
			return first, err
		}})
	}
	require.NoError(t, s.Check(bounded(t)))
	first.stalled.Store(true)
	accepted, err := s.Send(ctx, 0, messagesWithKeys("a"))
	servertest.RequireTransient(t, err, "disk alarm")
	require.NotContains(t, accepted, true)
	<-first.deadline

	s.links.dial = f.dial
	_, err = s.Send(bounded(t), 0, messagesWithKeys("a"))
	require.NoError(t, err)
	require.Len(t, f.drain(), 1)
}

func TestInvalidSinkArguments(t *testing.T) {
	refuse := func(context.Context) (*amqp.Connection, error) {
		return nil, stream.Permanent(errors.New("no certificate"))
	}
	servertest.RequirePermanent(t, To(refuse, "", serde.String, serde.String).Check(t.Context()), "rabbitmq.RoutingKey")
	servertest.RequirePermanent(t, To[string, string](refuse, "orders", nil, nil).Check(t.Context()), "serde")
	servertest.RequirePermanent(t, To(refuse, "orders", serde.String, serde.String).Check(t.Context()), "no certificate")
	_, err := (&sink{links: newPool(refuse, 1, nil)}).Send(t.Context(), 0, messagesWithKeys("a"))
	servertest.RequireTransient(t, err, "no certificate")
}
