package nats_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/natstest"
	"github.com/weirstream/weir/bridge/nats"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const (
	streamName = "ORDERS"
	timeout    = 4 * time.Minute
)

var subjectOfKey = nats.Subject(func(key []byte, _ stream.Headers) string { return "orders." + string(key) })

// A fixture is a server with one stream, which stores orders.> and positions.>.
type fixture struct {
	*natstest.Server
	t      *testing.T
	ctx    context.Context
	js     jetstream.JetStream
	config jetstream.StreamConfig
	stream jetstream.Stream
}

func newFixture(t *testing.T, cfg jetstream.StreamConfig) *fixture {
	return newFixtureOn(t, natstest.Options{}, cfg)
}

func newFixtureOn(t *testing.T, opts natstest.Options, cfg jetstream.StreamConfig) *fixture {
	f := &fixture{Server: natstest.Start(t, opts), t: t, config: cfg}
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
	t.Cleanup(cancel)
	f.ctx, f.js = ctx, f.Client(t)
	f.config.Name, f.config.Subjects = streamName, []string{"orders.>", "positions.>"}
	f.createStream()
	return f
}

func (f *fixture) createStream() {
	kafkatest.Eventually(f.t, timeout, func() (err error) { // a new cluster may still lack peers
		f.stream, err = f.js.CreateOrUpdateStream(f.ctx, f.config)
		return err
	})
}

func (f *fixture) recreateStream() {
	require.NoError(f.t, f.js.DeleteStream(f.ctx, streamName))
	f.createStream()
}

// restart kills and starts the server, and waits until the client has reconnected.
func (f *fixture) restart(whileDown func()) {
	before := f.js.Conn().Stats().Reconnects
	require.NoError(f.t, f.Stop())
	whileDown()
	require.NoError(f.t, f.Start())
	kafkatest.Eventually(f.t, timeout, func() error {
		if f.js.Conn().Stats().Reconnects == before || !f.js.Conn().IsConnected() {
			return errors.New("not reconnected")
		}
		return nil
	})
}

// backUp copies the server's files, and returns a function that restores them. The server then lacks acknowledged messages, as it
// does after a power failure.
func (f *fixture) backUp() (restore func()) {
	dir := f.t.TempDir()
	f.restart(func() { require.NoError(f.t, os.CopyFS(dir, os.DirFS(f.DataDir()))) })
	return func() {
		f.restart(func() {
			require.NoError(f.t, os.RemoveAll(f.DataDir()))
			require.NoError(f.t, os.CopyFS(f.DataDir(), os.DirFS(dir)))
		})
	}
}

func (f *fixture) publish(subject string, bodies ...string) {
	for _, body := range bodies {
		f.publishMsg(&natsgo.Msg{Subject: subject, Data: []byte(body)})
	}
}

func (f *fixture) publishMsg(m *natsgo.Msg) {
	_, err := f.js.PublishMsg(f.ctx, m)
	require.NoError(f.t, err)
}

// stored returns the bodies of the messages on orders.>.
func (f *fixture) stored() (bodies []string) {
	for next := uint64(1); ; {
		m, err := f.stream.GetMsg(f.ctx, next, jetstream.WithGetMsgSubject("orders.>"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return bodies
		}
		require.NoError(f.t, err)
		bodies, next = append(bodies, string(m.Data)), m.Sequence+1
	}
}
