package mapping_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func headers(pairs ...string) (h []stream.Header) {
	for i := 0; i < len(pairs); i += 2 {
		h = append(h, stream.Header{Key: pairs[i], Value: []byte(pairs[i+1])})
	}
	return h
}

func TestEncoderWritesTheWireFormatAndRecordReversesIt(t *testing.T) {
	encoder := mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}
	in := stream.Record[string, string]{Key: "k", Deleted: true, Time: time.UnixMilli(1234), Headers: headers("a", "1", "weir-key", "old")}
	m, err := encoder.Message(in, "id")
	require.NoError(t, err)
	require.Equal(t, headers("a", "1", "event-id", "id", "weir-key", "k", "weir-timestamp", "1234", "weir-tombstone", "true"), m.Headers)

	m.ID, m.Key, m.Time = "the broker's ID", []byte("the broker's key"), time.UnixMilli(9999)
	out := m.Record("topic")
	require.Equal(t, "k", string(out.Key))
	require.Nil(t, out.Value)
	require.EqualValues(t, 1234, out.Timestamp.UnixMilli())
	require.Equal(t, headers("a", "1", "event-id", "id"), out.Headers)
}

func TestRecordOfAForeignMessage(t *testing.T) {
	out := mapping.Message{
		ID: "id", Key: []byte("subject"), Time: time.UnixMilli(-5),
		Headers: headers("Traceparent", "t", "Other", "o", "weir-timestamp", "99999999999999999", "weir-tombstone", "no"),
	}.Record("topic")
	require.Equal(t, "subject", string(out.Key))
	require.Equal(t, []byte{}, out.Value, "an empty message is not a tombstone")
	require.True(t, out.Timestamp.IsZero())
	require.Equal(t,
		headers("traceparent", "t", "Other", "o", "weir-timestamp", "99999999999999999", "weir-tombstone", "no", "event-id", "id"), out.Headers)
}

func TestEmptyEventIDIsReplaced(t *testing.T) {
	require.Equal(t, headers("event-id", "id"), mapping.Message{ID: "id", Headers: headers("event-id", "")}.Record("topic").Headers)
	encoder := mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}
	m, err := encoder.Message(stream.Record[string, string]{Headers: headers("event-id", "")}, "id")
	require.NoError(t, err)
	require.Equal(t, headers("event-id", "id"), m.Headers)
}

func TestCloudEventKeepsItsIDInBothDirections(t *testing.T) {
	encoder := mapping.Encoder[string, string]{Keys: serde.String, Values: serde.String}
	for _, messageID := range []string{"first", "sent again"} {
		want := headers("ce_id", "7", "event-id", "7")
		require.Equal(t, want, mapping.Message{ID: messageID, Headers: headers("ce_id", "7")}.Record("topic").Headers)
		m, err := encoder.Message(stream.Record[string, string]{Headers: headers("ce_id", "7")}, messageID)
		require.NoError(t, err)
		require.Equal(t, want, m.Headers)
	}
}

type failingSerde struct {
	serde.Serde[string]
	err error
}

func (s failingSerde) Append(dst []byte, _ string) ([]byte, error) { return dst, s.err }

func TestEncodingErrorIsPermanentUnlessTemporary(t *testing.T) {
	for cause, isPermanent := range map[error]bool{errors.New("invalid"): true, serde.Temporary(errors.New("registry down")): false} {
		encoder := mapping.Encoder[string, string]{Keys: serde.String, Values: failingSerde{err: cause}}
		_, err := encoder.Message(stream.Record[string, string]{}, "id")
		require.ErrorIs(t, err, cause)
		require.Equal(t, isPermanent, errors.As(err, new(*flow.PermanentError)))
	}
}

func FuzzTextIsReversible(f *testing.F) {
	for _, seed := range []string{"", "plain", "Zürich", " padded ", "a\r\nb", "\xff\x00", "weir-base64:YQ==", "\u00a0", "\uffff"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		text := mapping.Text(value)
		require.Regexp(t, `^[^\pC\s]([^\pC]*[^\pC\s])?$`, text)
		require.Equal(t, string(value), string(mapping.Bytes(text)))
	})
}
