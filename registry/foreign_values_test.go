package registry_test

import (
	"encoding/json"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/registry"
)

func TestAvroNullNeedsNilOrOmitZero(t *testing.T) {
	const nullable, message = `["null","long"]`, "the value is null, which int64 cannot represent; use a pointer"
	for _, schema := range []string{nullable, `["long","null"]`, `["int","null","long"]`} {
		rejects[int64](t, schema, nil, schema, "field v: "+message)
		reads(t, schema, 7, schema, int64(7))
		reads[*int64](t, schema, nil, schema, nil)
		reads[any](t, schema, nil, schema, nil)
	}
	rejects[int64](t, `"null"`, nil, nullable, message)
	rejects[string](t, `["null","string"]`, nil, `["null","string"]`, "which string cannot")
	rejects[time.Time](t, `["null",`+micros+`]`, nil, `["null",`+millis+`]`, "which time.Time cannot")
	reads[[]byte](t, `["null","bytes"]`, nil, `["null","bytes"]`, nil)
	list, table := `{"type":"array","items":`+nullable+`}`, `{"type":"map","values":`+nullable+`}`
	rejects[[]int64](t, list, []any{1, nil}, list, message)
	reads(t, list, []any{1, nil}, list, []*int64{new(int64(1)), nil})
	rejects[map[string]int64](t, table, map[string]any{"a": nil}, table, message)
	reads(t, table, map[string]any{"a": 1, "b": 2}, table, map[string]int64{"a": 1, "b": 2})

	type optional struct {
		V int64 `avro:"v,omitzero"`
	}
	for _, f := range []string{field("v", nullable), field("v", `["long","null"]`), `{"name":"v","type":["null","long"],"default":null}`} {
		values := registry.Avro[optional](newServer(t).open(), registry.Schema(named("optional", f)))
		requireDecodes(t, values, encode(t, values, "t", optional{}), optional{})
	}
}

func TestAvroNullIsFoundAfterSkippedFieldsAndInRecursiveTypes(t *testing.T) {
	type link struct {
		Next *link `avro:"next"`
		N    int64 `avro:"n"`
	}
	s := newServer(t)
	schema := named("link", field("a", `"boolean"`), field("b", `"float"`), field("c", `"double"`),
		field("d", `{"type":"fixed","name":"d","size":2}`), field("e", `{"type":"map","values":["null","string"]}`),
		field("f", `{"type":"array","items":"null"}`), field("next", `["null","link"]`), field("n", `["null","long"]`))
	value := func(next, n any) any {
		return map[string]any{"a": true, "b": 1, "c": 2, "d": []byte("ab"), "e": map[string]any{"x": nil, "y": "z"},
			"f": []any{nil, nil}, "next": next, "n": n}
	}
	values := registry.Avro[link](s.open(), registry.Schema(schema))
	requireDecodes(t, values, foreign(t, s, schema, value(value(nil, 2), 1)), link{&link{N: 2}, 1})
	requireRejects(t, values, foreign(t, s, schema, value(value(nil, nil), 1)), "field next.n: the value is null")

	list := boxOf(`{"type":"array","items":["null","long"]}`)
	lists, id := registry.Avro[box[[]int64]](s.open(), registry.Schema(list)), s.add("u-value", sr.TypeAvro, list)
	requireDecodes(t, lists, withID(id, []byte{1, 4, 2, 14, 0}), box[[]int64]{[]int64{7}}) // a block with its size
	requireRejects(t, lists, withID(id, []byte{1, 4, 2, 14, 1, 2, 0, 0}), "the value is null")
}

// textAmount is a decimal type that, like shopspring's, is a struct with text methods.
type textAmount struct{ text string }

func (a textAmount) MarshalText() ([]byte, error) { return []byte(a.text), nil }

func (a *textAmount) UnmarshalText(text []byte) error {
	a.text = string(text)
	return nil
}

func TestAvroEnumIsReadAsText(t *testing.T) {
	const enum = `{"type":"enum","name":"E","symbols":["A","B"]}`
	reads(t, enum, "B", `"string"`, "B")
	reads(t, enum, "B", `"string"`, textAmount{"B"})
	reads(t, `["null",`+enum+`]`, "B", `["null","string"]`, new("B"))
	reads(t, `["string",`+enum+`]`, map[string]any{"E": "B"}, `"string"`, "B")
	reads(t, `{"type":"array","items":`+enum+`}`, []string{"B", "A"}, `{"type":"array","items":"string"}`, []string{"B", "A"})
	rejects[int64](t, enum, "B", `"long"`, "use string")

	type shipment struct {
		From string  `avro:"from"`
		To   *string `avro:"to"`
	}
	s := newServer(t)
	want := shipment{"A", new("B")}
	data := foreign(t, s, named("shipment", field("from", enum), field("to", `["null","E"]`)), want)
	values := registry.Avro[shipment](s.open())
	require.NoError(t, prepareRead(t, values, "t"))
	requireDecodes(t, values, data, want)
}

const connectDecimal = `{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`

// decimalEncodings has 125.94 in each way of declaring a decimal.
var decimalEncodings = map[string]string{
	decimal(9, 2): "\x0412", decimal(1, 2): "\x0412", connectDecimal: "\x0412",
	`{"type":"bytes","logicalType":"decimal","scale":2}`:                                   "\x0412",
	`{"type":"fixed","name":"f","size":3,"logicalType":"decimal","precision":6,"scale":2}`: "\x0012",
	`{"type":"fixed","name":"f","size":3,"logicalType":"decimal","scale":2}`:               "\x0012",
}

func TestAvroDecimalsAreReadWithInferredSchema(t *testing.T) {
	type price struct {
		Text   string      `avro:"a"`
		Float  float64     `avro:"b"`
		Amount *textAmount `avro:"c"`
		Rat    *big.Rat    `avro:"d,decimal(12,4)"`
	}
	for schema, payload := range decimalEncodings {
		s, again := newServer(t), schema
		if payload[0] == 0 {
			again = `"f"`
		}
		writer := named("price", field("a", schema), field("b", again), field("c", `["null",`+again+`]`), field("d", again))
		data := withID(s.add("t-value", sr.TypeAvro, writer), []byte(payload+payload+"\x02"+payload+payload))
		values := registry.Avro[price](s.open())
		require.NoError(t, prepareRead(t, values, "t"), schema)
		requireDecodes(t, values, data, price{"125.94", 125.94, &textAmount{"125.94"}, big.NewRat(12594, 100)})
	}
	reads(t, connectDecimal, []byte("12"), `"bytes"`, []byte("12"))
	reads(t, connectDecimal, []byte("12"), connectDecimal, []byte("12"))
	reads[any](t, connectDecimal, []byte("12"), connectDecimal, []byte("12"))
	rejects[int64](t, decimal(9, 2), 1.5, `"long"`, "decimal(precision,scale) tag")
	rejects[float64](t, decimal(25, 4), big.NewRat(1<<62+1, 10000), `"double"`, "cannot hold the decimal")
	const noScale = `{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal"}`
	rejects[string](t, noScale, []byte("12"), `"string"`, "no valid scale")
	reads(t, noScale, []byte("12"), `"bytes"`, []byte("12"))
}

func writesAndReads[T any](t *testing.T, schema, payload string, v T) {
	t.Helper()
	values := registry.Avro[box[T]](newServer(t).open(), registry.Schema(boxOf(schema)))
	data := encode(t, values, "t", box[T]{v})
	require.Equal(t, payload, string(data[5:]), schema)
	requireDecodes(t, values, data, box[T]{v})
}

func TestAvroDecimalsWithExplicitSchema(t *testing.T) {
	for schema, payload := range decimalEncodings {
		writesAndReads(t, schema, payload, "125.94")
		writesAndReads(t, schema, payload, big.NewRat(12594, 100))
		writesAndReads(t, schema, payload, textAmount{"125.94"})
		writesAndReads(t, `["null",`+schema+`]`, "\x02"+payload, &textAmount{"125.94"})
	}
	require.ErrorContains(t, writeAs(t, decimal(9, 2), textAmount{"1.005"}), "without rounding")
	require.ErrorContains(t, writeAs(t, decimal(9, 2), textAmount{"many"}), "invalid decimal")
	values := registry.Avro[box[struct{ N int }]](newServer(t).open(), registry.Schema(boxOf(decimal(9, 2))))
	require.ErrorContains(t, prepareRead(t, values, "t"), "encoding.TextUnmarshaler")
}

// readJSON decodes a document whose schema has the given properties.
func readJSON[T any](t *testing.T, properties, document string) (T, error) {
	s := newServer(t)
	id := s.add("t-value", sr.TypeJSON, `{"type":"object","properties":{`+properties+`}}`)
	return decode(t, registry.JSON[T](s.open()), withID(id, []byte(document)))
}

func jsonReads[T any](t *testing.T, properties, document string, want T) {
	t.Helper()
	got, err := readJSON[T](t, properties, document)
	require.NoError(t, err, document)
	require.Equal(t, want, got, document)
}

func jsonRejects[T any](t *testing.T, document, want string) {
	t.Helper()
	_, err := readJSON[T](t, "", document)
	require.ErrorContains(t, err, want, document)
}

func TestJSONNullNeedsNilOrOmitEmpty(t *testing.T) {
	const null = `{"v":null}`
	jsonRejects[box[int64]](t, null, "field v: the value is null, which int64 cannot represent; use a pointer")
	jsonRejects[box[time.Time]](t, null, "the value is null")
	jsonRejects[box[textAmount]](t, null, "the value is null")
	jsonRejects[box[[]string]](t, `{"v":["a",null]}`, "the value is null")
	jsonRejects[box[map[string]*box[bool]]](t, `{"v":{"k":{"V":null}}}`, `field v."k".V: the value is null`)
	jsonReads(t, "", null, box[*int64]{})
	jsonReads(t, "", null, box[[]int64]{})
	jsonReads(t, "", null, box[json.RawMessage]{json.RawMessage("null")})
	jsonReads(t, "", `{"other":null}`, box[int64]{})
	jsonReads(t, "", null, struct {
		V int64 `json:"v,omitempty"`
	}{})
}

func TestLogsShowNoMapKeysOfJSON(t *testing.T) {
	for _, test := range []struct{ properties, document string }{
		{"", `{"v":{"o'lee@example.com":null}}`},
		{"", `{"v":{"o'lee@example.com":"x"}}`},
		{`"v":{"type":"object","additionalProperties":{"type":"integer"}}`, `{"v":{"o'lee@example.com":"x"}}`},
	} {
		_, err := readJSON[box[map[string]int64]](t, test.properties, test.document)
		require.Contains(t, redact.Full(err), "lee@example.com")
		require.NotRegexp(t, "lee|example", redact.Cause(err))
	}
}

func TestJSONUndeclaredSpellingDoesNotReplaceProperty(t *testing.T) {
	type untagged struct{ V, Total int64 }
	const v = `"v":{"type":"integer","minimum":0}`
	for _, document := range []string{`{"v":1,"V":-9}`, `{"V":-9,"v":1}`, `{"v":1,"V":"x"}`, `{"v":1}`} {
		jsonReads(t, v, document, box[int64]{1})
		jsonReads(t, v, document, untagged{V: 1})
		jsonReads(t, "", document, box[int64]{1})
	}
	jsonReads(t, v, `{"V":9,"total":3}`, untagged{9, 3})
	_, err := readJSON[box[int64]](t, v, `{"V":-9}`)
	require.ErrorContains(t, err, `"V" would be read in place of "v", but violates its schema`)
	jsonReads(t, `"v":{"items":{"allOf":[{"properties":{`+v+`}}]}}`, `{"v":[{"v":1,"V":-9}]}`, box[[]untagged]{[]untagged{{V: 1}}})
	jsonReads(t, v, `{"v":1,"V":2}`, struct {
		Lower int64 `json:"v"`
		Upper int64 `json:"V"`
	}{1, 2})
	jsonRejects[untagged](t, `{"total":1,"TOTAL":2}`, `"TOTAL" and "total" both match`)
}

func TestJSONNumbers(t *testing.T) {
	jsonReads(t, "", `{"v":[1.0,1e3,-0.0,9007199254740993.0]}`, box[[]int64]{[]int64{1, 1000, 0, 1<<53 + 1}})
	jsonRejects[box[int64]](t, `{"v":1.5}`, "1.5")
	jsonRejects[box[int8]](t, `{"v":1e3}`, "1000")
	jsonRejects[box[float64]](t, `{"v":9007199254740993}`, "field v: float64 cannot hold the integer 9007199254740993")
	jsonRejects[box[float32]](t, `{"v":16777217}`, "cannot hold")
	jsonReads(t, "", `{"v":[19.99,0.10000000000000001,1152921504606846976,1152921504606847000]}`,
		box[[]float64]{[]float64{19.99, 0.1, 1 << 60, 1 << 60}})
	jsonReads(t, "", `{"v":9007199254740993}`, box[json.Number]{"9007199254740993"})
	jsonReads(t, "", `{"v":9007199254740993}`, box[any]{float64(1 << 53)}) // as the manual states
}
