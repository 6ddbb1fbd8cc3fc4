package load

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
)

// A parcel has a field of each kind.
type parcel struct {
	ID     string
	Units  int32           `json:"units" msgpack:"units"`
	Price  *float64        `json:"price" msgpack:"price"`
	Paid   bool            `json:"paid" msgpack:"paid"`
	At     time.Time       `json:"at" msgpack:"at"`
	Tags   []string        `json:"tags" msgpack:"tags"`
	Counts map[int]int     `json:"counts" msgpack:"counts"`
	Inner  struct{ N int } `json:"inner" msgpack:"inner"`
	Raw    json.RawMessage
	Any    any
}

// TestDecodesAsTheJobDoes compares with the serdes themselves.
func TestDecodesAsTheJobDoes(t *testing.T) {
	price := 1.5
	whole := parcel{
		ID: "a", Units: 3, Price: &price, Paid: true, At: time.Now().UTC(), Tags: []string{"x"}, Counts: map[int]int{1: 2},
		Raw: json.RawMessage(`{"x":[1]}`), Any: "any",
	}
	packed := func(v any) string {
		b, err := serde.MsgPack[any]().Append(nil, v)
		require.NoError(t, err)
		return string(b)
	}
	asJSON, err := serde.JSON[parcel]().Append(nil, whole)
	require.NoError(t, err)
	asMsgpack, err := serde.MsgPack[parcel]().Append(nil, whole)
	require.NoError(t, err)
	asArray, err := serde.MsgPack[parcel](serde.AsArray()).Append(nil, whole)
	require.NoError(t, err)
	for _, c := range []struct{ text, says string }{
		{string(asJSON), ""},
		{`{}`, ""},
		{` {"id":"b","other":{},"price":null,"counts":{"7":1}} `, ""},
		{`null`, ""},
		{``, "unexpected end of JSON input"},
		{`{"units":`, "unexpected end of JSON input"},
		{`{"units":"3"}`, "units: it is a JSON string, and the job takes a whole number there"},
		{`{"units":3.5}`, "units: it is a JSON number 3.5, and the job takes a whole number there"},
		{`{"price":true}`, "price: it is a JSON bool, and the job takes a number there"},
		{`{"paid":1}`, "paid: it is a JSON number, and the job takes true or false there"},
		{`{"inner":{"N":"x"}}`, "inner.N: it is a JSON string"},
		{`{"tags":"x"}`, "tags: it is a JSON string, and the job takes a list there"},
		{`{"at":"soon"}`, "soon"},
		{`[1]`, "it is a JSON array, and the job takes an object there"},
	} {
		_, real := serde.JSON[parcel]().Decode([]byte(c.text))
		require.Equal(t, c.says == "", real == nil, "%s: %v", c.text, real)
		check(t, c.says, Decodes("json", describe.ShapeOf(reflect.TypeFor[parcel](), "json"), []byte(c.text)), c.text)
	}
	for _, c := range []struct{ bytes, says string }{
		{string(asMsgpack), ""},
		{string(asArray), ""},
		{packed(map[string]any{"units": 3, "other": []int{1}}), ""},
		{`{"units":3}`, "it is not the MessagePack that the job takes"},
		{string(asMsgpack) + "\x01", "1 bytes follow the value"},
		{packed(map[string]any{"units": "x"}), "it is not the MessagePack that the job takes"},
		{packed(map[string]any{"ID": 7}), "it is not the MessagePack that the job takes"},
		{"", "it is not the MessagePack that the job takes"},
	} {
		_, real := serde.MsgPack[parcel]().Decode([]byte(c.bytes))
		require.Equal(t, c.says == "", real == nil, "%q: %v", c.bytes, real)
		check(t, c.says, Decodes("msgpack-map", describe.ShapeOf(reflect.TypeFor[parcel](), "msgpack-map"), []byte(c.bytes)), c.bytes)
	}
}

func TestDecodesScalars(t *testing.T) {
	for _, c := range []struct{ encoding, bytes, says string }{
		{"int64", "\x00\x00\x00\x00\x00\x00\x00\x2a", ""},
		{"int64", "42", `as int64, 42 is what printf '\000\000\000\000\000\000\000\052' writes to a file`},
		{"uint32", "42", `as uint32, 42 is what printf '\000\000\000\052' writes`},
		{"float64", "x", "float64"},
		{"bool", "true", `printf '\001'`},
		{"uuid", "x", "UUID"},
		{"string", "42", ""},
		{"protobuf:shop.Order", "42", ""},
		{"msgpack-own", "42", ""},
		{"json", "42", ""},
		{"json", "x", "invalid character 'x'"},
	} {
		check(t, c.says, Decodes(c.encoding, nil, []byte(c.bytes)), c.encoding+" "+c.bytes)
	}
}

func check(t *testing.T, says string, err error, of string) {
	t.Helper()
	if says == "" {
		require.NoError(t, err, of)
		return
	}
	require.ErrorContains(t, err, says, of)
}
