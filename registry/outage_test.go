package registry_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// newerOrder adds a field that the application does not know.
type newerOrder struct {
	ID    string  `avro:"id"`
	Total float64 `avro:"total"`
	Note  string  `avro:"note,default="`
}

// billed waits for want bills and checks that each order was billed once and in order.
func billed(t *testing.T, addrs []string, want int) {
	t.Helper()
	read := func() int {
		return len(kafkatest.ReadAll(t, addrs, "billed", kgo.ReadCommitted())[0])
	}
	kafkatest.Eventually(t, 2*time.Minute, func() error {
		if n := read(); n < want {
			return fmt.Errorf("%d of %d orders are billed", n, want)
		}
		return nil
	})
	for i, rec := range kafkatest.ReadAll(t, addrs, "billed", kgo.ReadCommitted())[0] {
		require.Equal(t, fmt.Sprint(i+1), string(rec.Key))
	}
	require.Equal(t, want, read())
}

// Records with a new schema arrive while the registry is down. They are retried regardless of the error policy.
func TestRegistryOutageLosesNoRecords(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]stream.ErrorPolicy{
		"skip": stream.Skip(), "stop": stream.Fail(), "dead letter": stream.DeadLetter("billed"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, addrs := newServer(t), newBroker(t)
			write(t, s, addrs, "orders", 1, 10, func(i int) order { return order{fmt.Sprint(i), 1} })
			var log apptest.Log
			app, err := bills(s.open(), policy).Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1,
				Logger: log.Logger()})
			require.NoError(t, err)
			s.stop()
			apptest.Start(t, app.Run)
			log.Await(t, "startup is waiting for a service that the serdes depend on")
			s.start()
			billed(t, addrs, 10)

			newer := written(t, s, "orders", 11, 20, func(i int) newerOrder { return newerOrder{fmt.Sprint(i), 1, "new"} })
			s.stop()
			kafkatest.Produce(t, addrs, newer...)
			log.Await(t, "transient serde error")
			// The task logs the error before its worker publishes the status.
			require.Eventually(t, func() bool { return app.Ready() != nil }, time.Minute, time.Millisecond)
			s.start()
			billed(t, addrs, 20)
		})
	}
}

// Unknown schema IDs and malformed headers are permanent errors, and unknown IDs are cached.
func TestBadRecords(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	orders := registry.Avro[order](s.open())
	var temporary *serde.TemporaryError
	for in, want := range map[string]string{
		"":                      "0 bytes starting with  are not in schema registry wire format",
		"{\"id\":1}":            "8 bytes starting with 0x7b 0x22 0x69 0x64 0x22 are not in schema registry wire format",
		"\x00\x00\x00":          "3 bytes starting with 0x00 0x00 0x00 are not in schema registry",
		"\x00\x00\x00\x01\x02x": "schema 258: not found in the registry",
	} {
		kafkatest.Eventually(t, time.Minute, func() error {
			if _, err := orders.Decode([]byte(in)); err == nil || errors.As(err, &temporary) {
				return fmt.Errorf("%q: %w", in, err)
			}
			return nil
		})
		_, err := orders.Decode([]byte(in))
		require.ErrorContains(t, err, want)
	}
	s.stop()
	_, err := orders.Decode([]byte("\x00\x00\x00\x01\x02x"))
	require.ErrorContains(t, err, "not found in the registry", "the unknown ID is cached")
	_, err = orders.Decode([]byte("\x00\x00\x00\x00\x09x"))
	require.ErrorAs(t, err, &temporary)
}

func TestUnpreparedSerdeErrorIsTransient(t *testing.T) {
	out, err := registry.Avro[order](newServer(t).open()).Append([]byte("x"), order{})
	var temporary *serde.TemporaryError
	require.ErrorAs(t, err, &temporary)
	require.ErrorContains(t, err, "Prepare was not called")
	require.Equal(t, "x", string(out))
}
