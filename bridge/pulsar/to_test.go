package pulsar

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/bridge/internal/test/servertest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type record = stream.Record[string, string]

func send(t *testing.T, s *sink, records ...record) error {
	messages := make([]mapping.Message, len(records))
	for i, r := range records {
		var err error
		messages[i], err = mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}.Message(r, "id")
		require.NoError(t, err)
	}
	_, err := s.Send(t.Context(), 0, messages)
	return err
}

func TestRecordsSurviveARoundTrip(t *testing.T) {
	d, at := newDriver(t, 0), time.UnixMilli(1_700_000_000_123)
	binary := stream.Header{Key: "binary", Value: []byte{0xff, 0}}
	require.NoError(t, send(t, newSink(d.cluster, d.name),
		record{Key: "\xff", Value: "\x00", Time: at, Headers: stream.Headers{binary}},
		record{Key: " é", Deleted: true, Time: at}, record{Time: time.UnixMilli(0)}))
	tombstone := d.stored()[1]
	require.Equal(t, []any{" é", at, true}, []any{tombstone.Key(), tombstone.EventTime(), tombstone.IsNullValue()})

	d.open()
	headers := []stream.Header{binary, {Key: "event-id", Value: []byte("id")}, {Key: "weir-message-id", Value: []byte("id")}}
	require.Equal(t, []*kgo.Record{
		{Topic: "out", Key: []byte{0xff}, Value: []byte{0}, Timestamp: at, Headers: headers},
		{Topic: "out", Key: []byte(" é"), Timestamp: at, Headers: headers[1:]},
		{Topic: "out", Value: []byte{}, Timestamp: time.UnixMilli(0), Headers: headers[1:]},
	}, d.read(3))
}

func TestKeysHashAsInJava(t *testing.T) {
	// String.hashCode() & Integer.MAX_VALUE. The hash of the second is Integer.MIN_VALUE.
	for key, want := range map[string]uint32{"hello": 99162322, "polygenelubricants": 0, "é": 0xe9, "😀": 31*0xd83d + 0xde00} {
		require.Equal(t, want, javaHash(key), key)
	}
}

func TestToLearnsTheLimitOfATopicAndKeepsTheOrder(t *testing.T) {
	for name, opts := range map[string][]ToOption{"default": nil, "BatchByKey": {BatchByKey()}} {
		t.Run(name, func(t *testing.T) {
			topic := newDriver(t, 2)
			large := record{Key: "large", Value: strings.Repeat("x", 11_000)}
			topic.admin("POST", "/maxMessageSize", "10000")
			kafkatest.Eventually(t, timeout, func() error { // brokers apply a policy asynchronously
				if err := send(t, newSink(topic.cluster, topic.name), large); !stream.IsPermanent(err) {
					return errors.Join(errors.New("the message is not rejected"), err)
				}
				return nil
			})
			s, want := newSink(topic.cluster, topic.name, opts...), map[string][]string{}
			var records []record
			for i := range 300 {
				r := record{Key: fmt.Sprint(i % 4), Value: fmt.Sprintf("%0*d", 1000-i*3, i)}
				records, want[r.Key] = append(records, r), append(want[r.Key], r.Value)
			}
			require.NoError(t, send(t, s, records...))
			servertest.RequirePermanent(t, send(t, s, record{Key: "0", Value: large.Value}, record{Key: "0", Value: "later"}), "maxMessageSize")
			got := firstCopies(topic.stored())
			delete(got, large.Key)
			require.Equal(t, want, got)

			topic.admin("POST", "/maxMessageSize", "20000")
			kafkatest.Eventually(t, timeout, func() error { return send(t, s, large) })
		})
	}
}

func firstCopies(messages []pulsargo.Message) map[string][]string {
	byKey, seen := map[string][]string{}, map[string]bool{}
	for _, m := range messages {
		if value := string(m.Payload()); !seen[m.Key()+value] {
			byKey[m.Key()], seen[m.Key()+value] = append(byKey[m.Key()], value), true
		}
	}
	return byKey
}

func TestBatchByKeyDoesNotMixKeysInAnEntry(t *testing.T) {
	topic := newDriver(t, 0)
	require.NoError(t, send(t, newSink(topic.cluster, topic.name, BatchByKey()), record{Key: "a"}, record{Key: "b"}, record{Key: "a"}))
	entries := map[int64]string{}
	for _, m := range topic.stored() {
		entries[m.ID().EntryID()] += m.Key()
	}
	require.Equal(t, map[int64]string{0: "aa", 1: "b"}, entries)
}

func TestADeletedTopicIsNotCreatedAgain(t *testing.T) {
	d := newDriver(t, 0)
	s := newSink(d.cluster, d.name)
	d.open()
	require.NoError(t, send(t, s, record{Value: "a"}))
	d.expect("a")
	require.False(t, s.isUnsubscribed.Load())
	d.admin("DELETE", "?force=true", "")
	_, err := d.step()
	servertest.RequireTransient(t, err, "connection to the broker was closed")
	servertest.RequireTransient(t, send(t, s, record{Value: "b"}), "cannot send")
	servertest.RequireTransient(t, send(t, s, record{Value: "b"}), "create the topic")
	servertest.RequirePermanent(t, d.tryOpen(), "create the topic")
	servertest.RequirePermanent(t, s.Check(t.Context()), "create the topic")

	d.admin("PUT", "", "")
	require.NoError(t, send(t, s, record{Value: "b"}))
	require.True(t, s.isUnsubscribed.Load())
}
