package registry

import (
	"encoding/json"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/serde"
)

// offlineAsJSON returns a serde that has cached a schema under the ID that framed writes.
func offlineAsJSON(t testing.TB, schemaType sr.SchemaType, schema string) serde.Serde[json.RawMessage] {
	s := AsJSON(Open(nil), schemaType).(*asJSON)
	read, err := s.reader.format.reader(resolvedSchema{Schema: sr.Schema{Type: schemaType, Schema: schema}}, typeCheck{})
	require.NoError(t, err)
	s.reader.decoders.last.Store(&cacheEntry[json.RawMessage]{id: schemaID{number: 1}, read: read})
	return s
}

func TestAsJSONResultsDoNotShareMemory(t *testing.T) {
	s := offlineAsJSON(t, sr.TypeAvro, `"int"`)
	first, err := s.Decode(framed("\x02"))
	require.NoError(t, err)
	_, err = s.Decode(framed("\x04"))
	require.NoError(t, err)
	require.Equal(t, "1", string(first))
}

func TestAsJSONQuotesAnUndeclaredProperty(t *testing.T) {
	const date = `{"type":"integer","title":"org.apache.kafka.connect.data.Date"}`
	s := offlineAsJSON(t, sr.TypeJSON, `{"type":"object","additionalProperties":`+date+`}`)
	_, err := s.Decode(framed(`{"ann":1.5}`))
	require.ErrorContains(t, err, `field "ann": `)
}

func TestBuiltinProtobufFilesLink(t *testing.T) {
	schema := `syntax = "proto3";`
	for path := range builtinProtobuf {
		schema += `import "` + path + `";`
	}
	offlineAsJSON(t, sr.TypeProtobuf, schema)
}

func FuzzAsJSON(f *testing.F) {
	serdes := []serde.Serde[json.RawMessage]{
		offlineAsJSON(f, sr.TypeAvro, `{"type":"record","name":"R","fields":[{"name":"v","type":{"type":"array","items":[
			"null","boolean","double","string","R",{"type":"map","values":"float"},{"type":"bytes","logicalType":"big-decimal"},
			{"type":"long","logicalType":"timestamp-millis"},{"type":"int","logicalType":"time-millis"},
			{"type":"fixed","name":"D","size":12,"logicalType":"duration"},{"type":"enum","name":"E","symbols":["A"]}]}}]}`),
		offlineAsJSON(f, sr.TypeProtobuf, `syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/type/date.proto";
			import "google/protobuf/duration.proto"; import "confluent/type/decimal.proto";
			message M { repeated M m = 1; google.protobuf.Struct s = 2; confluent.type.Decimal n = 3; google.type.Date d = 4;
			google.protobuf.Duration t = 5; }`),
		offlineAsJSON(f, sr.TypeJSON, `{"properties":{"t":{"title":"io.debezium.time.Timestamp"},"r":{"items":{"$ref":"#"}},
			"d":{"title":"`+connectDecimal+`","connect.parameters":{"scale":"2"}},"v":{"title":"`+variableScaleDecimal+`"}}}`),
	}
	seeds := [][]byte{
		[]byte("\x16\x00\x02\x01\x0412345678\x06\x02a\x08\x00\x0a\x02\x02k1234\x00\x0c\x06\x021\x02\x0e\x01\x10\x01\x12123456789012\x14\x00\x00"),
		[]byte("\x00\x0a\x00\x12\x09\x0a\x07\x0a\x01k\x12\x02\x20\x01\x1a\x05\x0a\x011\x18\x02\x22\x06\x08\x01\x10\x01\x18\x01\x2a\x02\x10\x01"),
		[]byte(`{"t":1,"r":[{"d":"MTI="},null],"v":{"scale":1,"value":"MTI="}}`),
	}
	for i, s := range serdes {
		_, err := s.Decode(framed(string(seeds[i])))
		require.NoError(f, err)
	}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		for _, s := range serdes {
			if text, err := s.Decode(framed(string(data))); err != nil {
				require.NotContains(t, err.Error(), "panic: ")
			} else {
				require.True(t, json.Valid(text), "%s", text)
			}
		}
	}, seeds...)
}

// BenchmarkAsJSON converts the same purchase from each format, and a row with a timestamp and a decimal from Avro.
func BenchmarkAsJSON(b *testing.B) {
	run := func(name string, schemaType sr.SchemaType, schema string, payload []byte) {
		s, data := offlineAsJSON(b, schemaType, schema), framed(string(payload))
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := s.Decode(data); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	must := func(data []byte, err error) []byte {
		require.NoError(b, err)
		return data
	}
	schema := avro.MustSchemaFor[purchase]()
	payload, text := must(schema.Encode(aPurchase)), must(json.Marshal(aPurchase))
	run("avro", sr.TypeAvro, schema.String(), payload)
	b.Run("avro-through-any", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			var v any
			_, _ = schema.Decode(payload, &v)
			_, _ = json.Marshal(v)
		}
	})
	type row struct {
		ID     int64    `avro:"id"`
		At     int64    `avro:"at,timestamp-millis"`
		Amount *big.Rat `avro:"amount,decimal(12,2)"`
	}
	rows := avro.MustSchemaFor[row]()
	run("avro-logical", sr.TypeAvro, rows.String(), must(rows.Encode(row{1234567, aPurchase.Placed, big.NewRat(12594, 100)})))
	run("json", sr.TypeJSON, `{}`, text)

	const source = `syntax = "proto3"; message Purchase { string id = 1; string customer = 2; string country = 3; string status = 4;
		string email = 5; int64 placed = 6; int64 total = 7; repeated Item items = 8; }
		message Item { string sku = 1; int64 quantity = 2; int64 cents = 3; }`
	file, err := linkProtobuf(resolvedSchema{Schema: sr.Schema{Schema: source}})
	require.NoError(b, err)
	message := dynamicpb.NewMessage(file.Messages().Get(0))
	require.NoError(b, protojson.Unmarshal(text, message))
	run("protobuf", sr.TypeProtobuf, source, append([]byte{0}, must(proto.Marshal(message))...))
}
