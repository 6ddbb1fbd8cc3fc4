package operator

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/serde"
)

// idSerde takes its schema IDs from the headers "k" and "v".
type idSerde struct{ serde.Serde[string] }

func (idSerde) Prepare(context.Context, serde.Use) error { return nil }

func (idSerde) SchemaIDHeader(key bool) string {
	if key {
		return "k"
	}
	return "v"
}

func TestSchemaHeaders(t *testing.T) {
	require.Nil(t, SchemaHeadersOf(serde.String, serde.String))
	rec := &kgo.Record{Key: []byte("key"), Value: []byte("value"), Headers: []kgo.RecordHeader{
		{Key: "v", Value: []byte("old:")}, {Key: "k", Value: []byte("1:")}, {Key: "", Value: []byte("x")}, {Key: "v", Value: []byte("2:")},
	}}
	both := SchemaHeadersOf(idSerde{}, idSerde{})
	require.Equal(t, "1:key", string(both.Key(rec)))
	require.Equal(t, "2:value", string(both.Value(rec)))
	require.Equal(t, rec.Headers[2:3], both.Remove(rec.Headers))

	values := SchemaHeadersOf(serde.String, idSerde{})
	require.Equal(t, "key", string(values.Key(rec)))
	require.Equal(t, rec.Headers[1:3], values.Remove(rec.Headers))
	require.Equal(t, "old:", string(rec.Headers[0].Value), "Remove must not modify the source record")

	rec.Value = []byte{}
	require.Equal(t, "2:", string(values.Value(rec)), "an empty payload is a value")
	rec.Value = nil
	require.Nil(t, values.Value(rec), "a tombstone stays one")
}
