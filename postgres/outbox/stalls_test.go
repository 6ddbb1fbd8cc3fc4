package outbox

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

// heard is what a relay says.
type heard chan string

func (h heard) Write(line []byte) (int, error) {
	select {
	case h <- string(line):
	default: // nobody waits for more
	}
	return len(line), nil
}

func (h heard) await(t *testing.T, text string) {
	t.Helper()
	late := time.After(20 * time.Second)
	for {
		select {
		case line := <-h:
			if strings.Contains(line, text) {
				return
			}
		case <-late:
			t.Fatalf("the relay does not say %q", text)
		}
	}
}

// relayAll relays until the test ends.
func relayAll(t *testing.T, cfg stream.Config, from Source) heard {
	said, ended := make(heard, 100), make(chan error, 1)
	cfg.Logger = slog.New(slog.NewTextHandler(said, nil))
	ctx, stop := context.WithCancel(t.Context())
	go func() { ended <- Relay(ctx, cfg, from) }()
	t.Cleanup(func() {
		stop()
		require.NoError(t, <-ended)
	})
	return said
}

// A database whose machine is gone, or one behind a proxy, may never answer, and keep the connection open. The relay gives up on it, says
// so, and goes on with another connection.
func TestDatabaseDoesNotAnswer(t *testing.T) {
	broker, server := kafkatest.Fake(t), pgtest.Start(t)
	addrs := broker.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "events", 1, nil)
	pool := server.Pool(t, Schema)
	from := Table(pool).(*table)
	from.timeout = time.Second
	said := relayAll(t, stream.Config{Brokers: addrs}, from)
	topic := follow(t, addrs[0], "events")
	say(t, pool, Event{Topic: "events", AggregateID: "7", Version: 1})
	topic.until(t, 1)

	require.NoError(t, server.Pause())
	said.await(t, "the relay begins anew")
	require.NoError(t, server.Resume())
	say(t, pool, Event{Topic: "events", AggregateID: "7", Version: 2})
	topic.until(t, 2)
}

// While brokers cannot end what the relay before has left open, this one waits, and says so.
func TestPredecessorDoesNotEnd(t *testing.T) {
	broker := kafkatest.Fake(t)
	addrs := broker.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "events", 1, nil)
	var ended atomic.Bool
	broker.ControlKey(int16(kmsg.InitProducerID), func(r kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		resp := r.ResponseKind().(*kmsg.InitProducerIDResponse)
		resp.ErrorCode = kerr.ConcurrentTransactions.Code
		return resp, nil, !ended.Load()
	})
	pool := pgtest.Shared(t).Pool(t, Schema)
	said := relayAll(t, stream.Config{Brokers: addrs, TransactionTimeout: time.Second}, Table(pool))
	said.await(t, "the relay begins anew")
	ended.Store(true)
	say(t, pool, Event{Topic: "events", AggregateID: "7", Version: 1})
	follow(t, addrs[0], "events").until(t, 1)
}

// A partition may have no leader that answers. What was sent to it is not given up by the client, which cannot tell whether it has
// arrived: the relay begins anew with another, and says so.
func TestPartitionDoesNotAnswer(t *testing.T) {
	broker := kafkatest.Fake(t)
	addrs := broker.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "events", 1, nil)
	var answers atomic.Bool
	broker.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		return nil, errors.New("the connection dies"), !answers.Load()
	})
	pool := pgtest.Shared(t).Pool(t, Schema)
	say(t, pool, Event{Topic: "events", AggregateID: "7", Version: 1})
	said := relayAll(t, stream.Config{Brokers: addrs, TransactionTimeout: time.Second}, Table(pool))
	said.await(t, "the relay begins anew")
	answers.Store(true)
	follow(t, addrs[0], "events").until(t, 1)
}
