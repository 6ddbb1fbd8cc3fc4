package rabbitmq

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/rabbitmqtest"
)

const timeout = 3 * time.Minute

// patient is the query of a URL whose connection survives a loaded machine.
const patient = "?heartbeat=600&connection_timeout=180000"

func TestMain(m *testing.M) {
	defer rabbitmqtest.CloseShared()
	m.Run()
}

// A fixture is a new queue and a fanout exchange of the same name that is bound to it, with a plain client.
type fixture struct {
	t      *testing.T
	server *rabbitmqtest.Server
	name   string

	conn    *amqp.Connection
	channel *amqp.Channel
}

var quorum = amqp.Table{"x-queue-type": "quorum"}

func newFixture(t *testing.T, queueArguments amqp.Table) *fixture {
	f := &fixture{t: t, server: rabbitmqtest.Shared(t), name: "test-" + rand.Text()}
	require.NoError(t, f.connect())
	t.Cleanup(func() {
		if f.connect() == nil {
			_, _ = f.channel.QueueDelete(f.name, false, false, false) // only to make restarts cheaper
			_ = f.conn.Close()
		}
	})
	_, err := f.channel.QueueDeclare(f.name, true, false, false, false, queueArguments)
	require.NoError(t, err)
	require.NoError(t, f.channel.ExchangeDeclare(f.name, amqp.ExchangeFanout, true, false, false, false, nil))
	require.NoError(t, f.channel.QueueBind(f.name, "", f.name, false, nil))
	return f
}

// connect connects unless the channel is open.
func (f *fixture) connect() (err error) {
	if f.channel != nil && !f.channel.IsClosed() {
		return nil
	}
	conn, err := f.dial(f.t.Context())
	if err != nil {
		return err
	}
	f.conn = conn
	if f.channel, err = conn.Channel(); err != nil {
		return err
	}
	return f.channel.Confirm(false)
}

func (f *fixture) dial(ctx context.Context) (*amqp.Connection, error) {
	return URL(f.server.URL() + patient)(ctx)
}

// publish returns when all messages are confirmed.
func (f *fixture) publish(ctx context.Context, routingKeys []string, messages ...amqp.Publishing) error {
	if err := f.connect(); err != nil {
		return err
	}
	var confirms []*amqp.DeferredConfirmation
	for i, m := range messages {
		m.DeliveryMode = amqp.Persistent
		confirm, err := f.channel.PublishWithDeferredConfirm(f.name, routingKeys[i%len(routingKeys)], true, false, m)
		if err != nil {
			return err
		}
		confirms = append(confirms, confirm)
	}
	for _, confirm := range confirms {
		if ok, err := confirm.WaitContext(ctx); !ok {
			return errors.Join(errors.New("a message was not confirmed"), err)
		}
	}
	return nil
}

// drain removes and returns the messages that are ready.
func (f *fixture) drain() (all []amqp.Delivery) {
	for {
		d, ok, err := f.channel.Get(f.name, true)
		require.NoError(f.t, err)
		if !ok {
			return all
		}
		all = append(all, d)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}
