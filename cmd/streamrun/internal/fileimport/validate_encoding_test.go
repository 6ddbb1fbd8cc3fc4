package fileimport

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

func TestCheckDecodableAgreesWithSerdes(t *testing.T) {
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
	for _, c := range []struct{ text, wantText string }{
		{string(asJSON), ""},
		{`{}`, ""},
		{` {"id":"b","other":{},"price":null,"counts":{"7":1}} `, ""},
		{`null`, ""},
		{``, "unexpected end of JSON input"},
		{`{"units":`, "unexpected end of JSON input"},
		{`{"units":"3"}`, "units: got a JSON string, but the job expects an integer"},
		{`{"units":3.5}`, "units: got a JSON number 3.5, but the job expects an integer"},
		{`{"price":true}`, "price: got a JSON bool, but the job expects a number"},
		{`{"paid":1}`, "paid: got a JSON number, but the job expects true or false"},
		{`{"inner":{"N":"x"}}`, "inner.N: got a JSON string"},
		{`{"tags":"x"}`, "tags: got a JSON string, but the job expects a list"},
		{`{"at":"soon"}`, "soon"},
		{`[1]`, "got a JSON array, but the job expects an object"},
	} {
		_, real := serde.JSON[parcel]().Decode([]byte(c.text))
		require.Equal(t, c.wantText == "", real == nil, "%s: %v", c.text, real)
		check(t, c.wantText, CheckDecodable("json", describe.ShapeOf(reflect.TypeFor[parcel](), "json"), []byte(c.text)), c.text)
	}
	for _, c := range []struct{ bytes, wantText string }{
		{string(asMsgpack), ""},
		{string(asArray), ""},
		{packed(map[string]any{"units": 3, "other": []int{1}}), ""},
		{`{"units":3}`, "invalid MessagePack for the job's type"},
		{string(asMsgpack) + "\x01", "1 trailing bytes after the value"},
		{packed(map[string]any{"units": "x"}), "invalid MessagePack for the job's type"},
		{packed(map[string]any{"ID": 7}), "invalid MessagePack for the job's type"},
		{"", "invalid MessagePack for the job's type"},
	} {
		_, real := serde.MsgPack[parcel]().Decode([]byte(c.bytes))
		require.Equal(t, c.wantText == "", real == nil, "%q: %v", c.bytes, real)
		check(t, c.wantText, CheckDecodable("msgpack-map", describe.ShapeOf(reflect.TypeFor[parcel](), "msgpack-map"), []byte(c.bytes)), c.bytes)
	}
}

func TestCheckDecodableScalars(t *testing.T) {
	for _, c := range []struct{ encoding, bytes, wantText string }{
		{"int64", "\x00\x00\x00\x00\x00\x00\x00\x2a", ""},
		{"int64", "42", `to write the int64 encoding of 42 to a file, use printf '\000\000\000\000\000\000\000\052'`},
		{"uint32", "42", `the uint32 encoding of 42 to a file, use printf '\000\000\000\052'`},
		{"float64", "x", "float64"},
		{"bool", "true", `printf '\001'`},
		{"uuid", "x", "UUID"},
		{"string", "42", ""},
		{"protobuf:shop.Order", "42", ""},
		{"msgpack-own", "42", ""},
		{"json", "42", ""},
		{"json", "x", "invalid character 'x'"},
	} {
		check(t, c.wantText, CheckDecodable(c.encoding, nil, []byte(c.bytes)), c.encoding+" "+c.bytes)
	}
}

func check(t *testing.T, wantText string, err error, of string) {
	t.Helper()
	if wantText == "" {
		require.NoError(t, err, of)
		return
	}
	require.ErrorContains(t, err, wantText, of)
}
