package registry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/shop"
	"github.com/weirstream/weir/serde"
)

// prepare readies a serde to write values of a topic.
func prepare(t *testing.T, s any, topic string) {
	t.Helper()
	require.NoError(t, serde.PreparerOf(s).Prepare(t.Context(), serde.Use{Topic: topic, Write: true}))
}

// roundTrip encodes v with writer and decodes it with reader, which must fetch the schema from the registry.
func roundTrip[T any](t *testing.T, v T, writer, reader serde.Serde[T]) (data []byte) {
	t.Helper()
	prepare(t, writer, "t")
	data, err := writer.Append([]byte("before"), v)
	require.NoError(t, err)
	require.Equal(t, "before\x00", string(data[:7]))
	data = data[6:]
	got, err := reader.Decode(data)
	require.NoError(t, err)
	if m, ok := any(v).(proto.Message); ok {
		require.True(t, proto.Equal(m, any(got).(proto.Message)), "%v", got)
	} else {
		require.Equal(t, v, got)
	}
	for i := range data { // truncated input must return an error
		if cut, err := reader.Decode(data[:i]); err == nil {
			_, isMessage := any(cut).(proto.Message)
			require.True(t, isMessage && i > 5, "%d of %d bytes are %v", i, len(data), cut) // Protobuf has no end marker
		}
	}
	return data
}

// A plain has a field of most kinds.
type plain struct {
	Text  string            `avro:"text" json:"text"`
	Small int32             `avro:"small" json:"small"`
	Large int64             `avro:"large" json:"large"`
	Real  float64           `avro:"real" json:"real"`
	Yes   bool              `avro:"yes" json:"yes"`
	List  []order           `avro:"list" json:"list"`
	Map   map[string]string `avro:"map" json:"map"`
	Maybe *int64            `avro:"maybe" json:"maybe,omitempty"`
	At    time.Time         `avro:"at" json:"at"`
}

func aPlain() plain {
	n := int64(7)
	return plain{
		Text: "ä", Small: -1, Large: 1 << 40, Real: 1.5, Yes: true, List: []order{{"a", 1}, {"b", 2}},
		Map: map[string]string{"k": "v"}, Maybe: &n, At: time.UnixMilli(1_700_000_000_123).UTC(),
	}
}

func TestFormats(t *testing.T) {
	s := newServer(t)
	r := s.open()
	roundTrip(t, aPlain(), registry.Avro[plain](r), registry.Avro[plain](r))
	roundTrip(t, "text", registry.Avro[string](r, registry.ByTopicAndRecord()), registry.Avro[string](r))
	roundTrip(t, int64(-5), registry.Avro[int64](r, registry.ByTopicAndRecord()), registry.Avro[int64](r))
	roundTrip(t, aPlain(), registry.JSON[plain](r, registry.ByRecord()), registry.JSON[plain](r))

	line := &shop.Order_Line{Item: "tea", Price: &shop.Money{Currency: "EUR", Cents: 250}}
	anOrder := &shop.Order{Id: "1", Lines: []*shop.Order_Line{line}, Placed: timestamppb.New(time.UnixMilli(5))}
	data := roundTrip(t, anOrder, registry.Protobuf[*shop.Order](r, registry.ByRecord()), registry.Protobuf[*shop.Order](r))
	require.Equal(t, []byte{2, 2}, data[5:7], "one index: the second message of its file")
	data = roundTrip(t, line, registry.Protobuf[*shop.Order_Line](r, registry.ByRecord()), registry.Protobuf[*shop.Order_Line](r))
	require.Equal(t, []byte{4, 2, 0}, data[5:8], "two indexes: the first message in the second")
	data = roundTrip(t, line.Price, registry.Protobuf[*shop.Money](r, registry.ByRecord()), registry.Protobuf[*shop.Money](r))
	require.Equal(t, byte(0), data[5], "the first message")

	for _, subject := range []string{
		"t-value", "t-string", "t-long", "plain", "shop.Order", "shop.Order.Line", "shop.Money", "shop/money.proto",
	} {
		require.True(t, s.SubjectExists(subject), subject)
	}
	schema, _ := s.GetSchema("shop.Order", 1)
	require.Equal(t, []sr.SchemaReference{{Name: "shop/money.proto", Subject: "shop/money.proto", Version: 1}}, schema.References)

	// A record of a different message type is rejected.
	_, err := registry.Protobuf[*shop.Customer](r).Decode(data)
	require.ErrorContains(t, err, "the Protobuf schema has no message shop.Customer")
}
