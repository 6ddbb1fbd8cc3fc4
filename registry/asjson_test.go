package registry_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A conversionCase has the exact JSON of a payload, or "error: " and a part of the message.
type conversionCase struct{ schema, payload, want string }

func checkConversions(t *testing.T, s *server, format sr.SchemaType, cases []conversionCase, refs ...sr.SchemaReference) {
	t.Helper()
	values := registry.AsJSON(s.open(), format)
	for i, c := range cases {
		id := 100 + i
		s.SeedSchema(fmt.Sprint("case", i), 1, id, sr.Schema{Type: format, Schema: c.schema, References: refs})
		got, err := decode(t, values, withID(id, []byte(c.payload)))
		if message, isError := strings.CutPrefix(c.want, "error: "); isError {
			assert.ErrorContains(t, err, message, "case %d: %s", i, c.schema)
			assert.Less(t, len(fmt.Sprint(err)), 1000)
		} else if assert.NoError(t, err, "case %d: %s", i, c.schema) {
			assert.Equal(t, c.want, string(got), "case %d: %s", i, c.schema)
		}
	}
}

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

func sized(data string) string { return long(int64(len(data))) + data }

func TestAsJSONAvro(t *testing.T) {
	s := newServer(t)
	s.add("inner", sr.TypeAvro, named("com.acme.Inner", field("n", `"int"`)))
	list := named("List", field("next", `["null","List"]`))
	const ints, enum = `{"type":"array","items":"int"}`, `{"type":"enum","name":"E","symbols":["A","B"]}`
	checkConversions(t, s, sr.TypeAvro, []conversionCase{
		{`"string"`, sized("a\"\n<ä"), `"a\"\n<ä"`},
		{`"long"`, long(math.MinInt64), "-9223372036854775808"},
		{`"float"`, "\xcd\xcc\xcc\x3d", "0.1"},
		{`"float"`, "\x00\x00\xc0\x7f", `"NaN"`},
		{`"double"`, "\x00\x00\x00\x00\x00\x00\xf0\xff", `"-Infinity"`},
		{`"bytes"`, "abc", `"YWJj"`},
		{`{"type":"fixed","name":"F","size":2}`, "ab", `"YWI="`},
		{`{"type":"fixed","name":"F","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
		{`{"type":"long","logicalType":"unknown"}`, long(5), "5"},
		{enum, long(1), `"B"`},
		{named("Empty"), "", "{}"},
		{ints, "\x03\x04\x02\x04\x02\x06\x00", "[1,2,3]"},
		{boxOf(`"com.acme.Inner"`), long(4), `{"v":{"n":4}}`},
		{`["string","com.acme.Inner"]`, long(1) + long(4), `{"n":4}`},
		{list, "\x02\x00", `{"next":{"next":null}}`},
		{list, strings.Repeat("\x02", 999) + "\x00", strings.Repeat(`{"next":`, 1000) + "null" + strings.Repeat("}", 1000)},

		{list, strings.Repeat("\x02", 1000) + "\x00", "error: nested deeper than 1000"},
		{named("Endless", field("next", `["Endless","null"]`)), "", "error: truncated"},
		{`{"type":"array","items":"null"}`, long(math.MaxInt64), "error: more than 1058576 bytes"},
		{ints, long(math.MinInt64) + "\x00", "error: truncated"},
		{boxOf(`"com.acme.Inner"`), long(1 << 31), "error: field v: field n: 2147483648 overflows"},
		{`"string"`, sized("\xff"), "error: not valid UTF-8"},
		{`"string"`, long(-1), "error: length -1"},
		{`"boolean"`, "\x02", "error: invalid boolean"},
		{`"int"`, "\x00\x00", "error: 1 unexpected bytes"},
		{enum, long(2), "error: invalid enum index 2"},
		{list, long(-1), "error: invalid union index -1"},
	}, sr.SchemaReference{Name: "com.acme.Inner", Subject: "inner", Version: 1})
}

func TestAsJSONAvroDecimals(t *testing.T) {
	variable := named("io.debezium.data.VariableScaleDecimal", field("scale", `"int"`), field("value", `"bytes"`))
	cases := []conversionCase{
		{boxOf(decimal(9, 4)), sized("\xfb"), `{"v":-0.0005}`},
		{boxOf(decimal(9, 2)), sized("\x00"), `{"v":0.00}`},
		{boxOf(decimal(30, 2)), sized("\x00\x80\x00\x00\x00\x00\x00\x00\x00"), `{"v":92233720368547758.08}`},
		{boxOf(decimal(30, 0)), sized("\xff\x7f\xff\xff\xff\xff\xff\xff\xff"), `{"v":-9223372036854775809}`},
		{boxOf(`{"type":"bytes","logicalType":"big-decimal"}`), sized(sized("12") + long(3)), `{"v":12.594}`},
		{boxOf(strings.Replace(connectDecimal, `"2"`, `"-2"`, 1)), sized("12"), `{"v":1259400}`},
		{boxOf(strings.Replace(connectDecimal, "scale", "other", 1)), sized("12"), "error: no valid scale"},
		{variable, long(5) + sized("12"), "0.12594"},
		{variable, long(-5) + sized("\x00"), "0"},
		{variable, long(1001) + sized("12"), "error: limit for both is 1000"},
		{variable, long(0) + sized(strings.Repeat("1", 1001)), "error: limit for both is 1000"},
	}
	for schema, payload := range decimalEncodings {
		cases = append(cases, conversionCase{boxOf(schema), payload, `{"v":125.94}`})
	}
	checkConversions(t, newServer(t), sr.TypeAvro, cases)
}

func TestAsJSONTimes(t *testing.T) {
	inAvro := []conversionCase{
		{logical("date"), long(-719163), `"0001-12-31 BC"`},
		{logical("date"), long(2932897), `"10000-01-01"`},
		{logical("timestamp-nanos"), long(-1), `"1969-12-31T23:59:59.999999999Z"`},
		{logical("local-timestamp-nanos"), long(10), `"1970-01-01T00:00:00.00000001"`},
		{`{"type":"fixed","name":"F","size":12,"logicalType":"duration"}`, "\x01\x00\x00\x00\x02\x00\x00\x00\xf2\x03\x00\x00", `"P1M2DT1.01S"`},
	}
	var inJSON []conversionCase
	for _, c := range []struct {
		name string
		n    int64
		want string
	}{
		{"org.apache.kafka.connect.data.Date", -1, `"1969-12-31"`},
		{"org.apache.kafka.connect.data.Time", 1500, `"00:00:01.5"`},
		{"org.apache.kafka.connect.data.Timestamp", 1500, `"1970-01-01T00:00:01.5Z"`},
		{"io.debezium.time.Date", 20513, `"2026-03-01"`},
		{"io.debezium.time.Date", 1 << 50, "error: out of range"},
		{"io.debezium.time.Time", 86400e3, `"24:00:00"`},
		{"io.debezium.time.MicroTime", -3020399e6, `"-838:59:59"`},
		{"io.debezium.time.NanoTime", 1500, `"00:00:00.0000015"`},
		{"io.debezium.time.Timestamp", 1500, `"1970-01-01T00:00:01.5"`},
		{"io.debezium.time.Timestamp", -9223372036832400000, `"-infinity"`},
		{"io.debezium.time.MicroTimestamp", 1529507596945104, `"2018-06-20T15:13:16.945104"`},
		{"io.debezium.time.MicroTimestamp", 9223372036825200000, `"infinity"`},
		{"io.debezium.time.NanoTimestamp", 1500, `"1970-01-01T00:00:00.0000015"`},
		{"io.debezium.time.MicroDuration", -1500, `"PT-0.0015S"`},
		{"io.debezium.time.NanoDuration", 90e9, `"PT90S"`},
		{"io.debezium.time.Year", 2026, "2026"},
	} {
		inAvro = append(inAvro, conversionCase{fmt.Sprintf(`{"type":"long","connect.name":%q}`, c.name), long(c.n), c.want})
		inJSON = append(inJSON, conversionCase{fmt.Sprintf(`{"type":"integer","title":%q}`, c.name), fmt.Sprint(c.n), c.want})
	}
	checkConversions(t, newServer(t), sr.TypeAvro, inAvro)
	checkConversions(t, newServer(t), sr.TypeJSON, inJSON)
}

func TestAsJSONOfJSONSchema(t *testing.T) {
	const price = `{"title":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`
	const row = `{"$id":"https://example.com/row","properties":{"a b/c":{"oneOf":[{"type":"null"},` + price + `]},"n":{"title":"date"},
		"day":{"title":"io.debezium.time.Date"},"free":{"title":"io.debezium.data.VariableScaleDecimal"},"rows":{"items":{"$ref":"#"}}}}`
	checkConversions(t, newServer(t), sr.TypeJSON, []conversionCase{
		{`{}`, ` { "b": [1.10, {}, []], "a": 9007199254740993 } `, `{"b":[1.10,{},[]],"a":9007199254740993}`},
		{`{"type":"integer"}`, `"not validated"`, `"not validated"`},
		{row, `{"a b/c":"MTI=","n":1,"rows":[{"a b/c":null},{"a b/c":1.5}]}`, `{"a b/c":125.94,"n":1,"rows":[{"a b/c":null},{"a b/c":1.5}]}`},
		{row, `{"rows":[{"d\u0061y":1,"free":{"scale":1,"value":"MTI="}}]}`, `{"rows":[{"d\u0061y":"1970-01-02","free":1259.4}]}`},
		{row, `{"a b/c":"1.5"}`, "error: field a b/c: invalid decimal"},
		{row, `{"day":1.5}`, "error: field day: invalid time"},
		{row, `{"free":{"value":"MTI="}}`, "error: must have a scale"},
		{`{}`, ``, "error: invalid JSON"},
		{`{}`, `[1,]`, "error: invalid JSON"},
		{`{}`, "\"\xff\"", "error: invalid JSON"},
		{`{}`, `{} {}`, "error: unexpected bytes"},
		{`{}`, strings.Repeat("[", 1001) + strings.Repeat("]", 1001), "error: nested deeper than 1000"},
	})
	s := newServer(t)
	s.add("price", sr.TypeJSON, price)
	checkConversions(t, s, sr.TypeJSON, []conversionCase{{`{"additionalProperties":{"$ref":"price.json"}}`, `{"k":"MTI="}`, `{"k":125.94}`}},
		sr.SchemaReference{Name: "price.json", Subject: "price", Version: 1})
}

// Registries return Protobuf schemas as source text. TestAsJSONReadsConfluent covers descriptors.
func TestAsJSONProtobuf(t *testing.T) {
	const proto3 = `syntax = "proto3"; package p; `
	const nested = proto3 + `message A {} message B { map<int32, bool> m = 1; message C { int32 n = 1; } }`
	holding := func(file, name string) string {
		return fmt.Sprintf(`%s import "%s.proto"; message M { %s v = 1; }`, proto3, file, name)
	}
	var deep []byte
	for range 1000 {
		deep = append(binary.AppendUvarint([]byte{0x0a}, uint64(len(deep))), deep...)
	}
	s := newServer(t)
	s.add("inner", sr.TypeProtobuf, proto3+`message Inner { sint64 n = 1; }`)
	checkConversions(t, s, sr.TypeProtobuf, []conversionCase{
		{nested, "\x00\x08\x01", `{}`},
		{nested, "\x02\x02\x0a\x02\x08\x02\x0a\x04\x08\x01\x10\x01", `{"m":{"1":true,"2":false}}`},
		{nested, "\x04\x02\x00\x08\x07", `{"n":7}`},
		{holding("inner", "Inner"), "\x00\x0a\x02\x08\x01", `{"v":{"n":-1}}`},
		{proto3 + `import public "inner.proto";`, "\x00", `{"n":0}`},
		{proto3 + `message M { optional int32 a = 1; optional int32 b = 2; oneof o { int32 c = 3; } }`, "\x00\x08\x00", `{"a":0}`},
		{proto3 + `enum E { option allow_alias = true; A = 0; B = 0; } message M { repeated E e = 1; }`, "\x00\x0a\x02\x00\x05", `{"e":["A",5]}`},
		{proto3 + `message M { int32 n = 1 [(confluent.field_meta) = { params: [{key: "connect.type", value: "int16"}] }]; }`, "\x00", `{"n":0}`},
		{proto3 + `message M { repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; int32 value = 2; } }`,
			"\x00\x0a\x00", `{"m":{"":0}}`},
		{`enum E { A = 1; } message M { optional group G = 1 { required int32 n = 2; } optional E e = 3 [default = A]; }`,
			"\x00\x0b\x10\x01\x0c", `{"g":{"n":1}}`},
		{`edition = "2023"; message M { M m = 1 [features.message_encoding = DELIMITED]; int32 n = 2 [features.field_presence = IMPLICIT]; }`,
			"\x00\x0b\x0c", `{"m":{"n":0},"n":0}`},
		{proto3 + `message VariableScaleDecimal { int32 scale = 1; bytes value = 2; }`, "\x00\x08\x01\x12\x0212", "1259.4"},
		{`syntax = "proto3"; package google.type; message Date { string text = 1; }`, "\x00", `{"text":""}`},
		{holding("confluent/types/decimal", "confluent.type.Decimal"), "\x00\x0a\x00", `{"v":0}`},
		{holding("google/type/date", "google.type.Date"), "\x00\x0a\x04\x10\x01\x18\x02", `{"v":{"year":0,"month":1,"day":2}}`},
		{holding("google/protobuf/any", "google.protobuf.Any"), "\x00\x0a\x03\x12\x01a", `{"v":{"type_url":"","value":"YQ=="}}`},

		{holding("google/type/timeofday", "google.type.TimeOfDay"), "\x00\x0a\x02\x10\x3c", "error: field v: invalid TimeOfDay"},
		{holding("google/protobuf/timestamp", "google.protobuf.Timestamp"), "\x00\x0a\x06\x10\xff\xff\xff\xff\x07", "error: invalid Timestamp"},
		{holding("google/protobuf/duration", "google.protobuf.Duration"), "\x00\x0a\x08\x08\x01\x10\xff\xff\xff\xff\x0f", "error: invalid Dur"},
		{holding("missing", "Missing"), "\x00", "error: cannot resolve type"},
		{holding("inner", "M"), "\x00" + string(deep), "error: recursion depth"},
		{nested, "\x04\x02\x02", "error: no message with index [1 1]"},
		{nested, "\x02\x01", "error: no message with index [-1]"},
		{nested, "", "error: invalid message index"},
		{nested, "\x00\x0a\x05", "error: message p.A"},
		{nested, "\x02\x02\x0a\x04\x08\x01\x0a\x00", "error: message p.B: invalid Protobuf payload"},
	}, sr.SchemaReference{Name: "inner.proto", Subject: "inner", Version: 1})
}

func TestAsJSONRejectsOtherFormatsAndWriting(t *testing.T) {
	s := newServer(t)
	schemas := map[sr.SchemaType]string{sr.TypeAvro: `"int"`, sr.TypeJSON: `{}`, sr.TypeProtobuf: `syntax = "proto3"; message M {}`}
	for actual, schema := range schemas {
		id := s.add(actual.String()+"-value", actual, schema)
		for declared := range schemas {
			values := registry.AsJSON(s.open(), declared)
			err := prepareRead(t, values, actual.String())
			if declared == actual {
				require.NoError(t, err)
				continue
			}
			want := fmt.Sprintf("schema type is %v, not %v", actual, declared)
			require.ErrorContains(t, err, want)
			requireRejects(t, values, withID(id, []byte("0")), want)
		}
	}
	values := registry.AsJSON(s.open(), sr.TypeAvro)
	require.Equal(t, "registry-as-json:AVRO", serde.Describe(values))
	require.NoError(t, prepareRead(t, values, "no-subject-yet"))
	requireRejects(t, values, []byte(`{"id":1}`), "not in schema registry wire format")
	require.ErrorContains(t, prepareWrite(t, values, "out"), "AsJSON only reads")
	_, err := values.Append(nil, json.RawMessage("1"))
	require.ErrorContains(t, err, "AsJSON only reads")
	require.ErrorContains(t, prepareRead(t, registry.AsJSON(s.open(), 9), "in"), "requires sr.TypeAvro")
}

func TestAsJSONDuringOutage(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	values := registry.AsJSON(s.open(), sr.TypeAvro)
	cached, uncached := foreign(t, s, `"int"`, 1), foreign(t, s, `"long"`, 2)
	requireDecodes(t, values, cached, json.RawMessage("1"))
	s.stop()
	_, err := values.Decode(uncached)
	require.ErrorAs(t, err, new(*serde.TemporaryError))
	require.ErrorAs(t, prepareRead(t, values, "t"), new(*serde.TemporaryError))
	requireDecodes(t, values, cached, json.RawMessage("1"))
	s.start()
	requireDecodes(t, values, uncached, json.RawMessage("2"))
}

func TestAsJSONReadsKeysAndValuesInTopology(t *testing.T) {
	t.Parallel()
	s, addrs := newServer(t), newBroker(t)
	key := withID(s.add("orders-key", sr.TypeAvro, boxOf(`"int"`)), []byte(long(7)))
	value := encode(t, registry.Avro[order](s.open()), "orders", order{"a", 1.5})
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "orders", Key: key, Value: value})
	top, text := stream.New("convert"), serde.JSON[json.RawMessage]()
	top.Stream(stream.NewTopic("orders", registry.AsJSON(s.open(), sr.TypeAvro), registry.AsJSON(s.open(), sr.TypeAvro))).
		To(stream.NewTopic("billed", text, text))
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1})
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(t.Context()))
	out := kafkatest.ReadAll(t, addrs, "billed", kgo.ReadCommitted())[0]
	require.Len(t, out, 1)
	require.Equal(t, `{"v":7}`, string(out[0].Key))
	require.Equal(t, `{"id":"a","total":1.5}`, string(out[0].Value))
}
