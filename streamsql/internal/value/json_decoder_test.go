package value

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var testColumns = []Column{
	{Name: "userid", Type: Type{Kind: BigInt}}, {Name: "S", Type: Type{Kind: Text}, Quoted: true},
	{Name: "n", Type: Type{Numeric, 5, 2}}, {Name: "ts", Type: Type{Kind: TimestampTZ}}, {Name: "d", Type: Type{Kind: Date}},
	{Name: "f", Type: Type{Kind: Double}}, {Name: "j", Type: Type{Kind: JSONB}}, {Name: "b", Type: Type{Kind: Bool}},
}

// acceptedJSON maps an input to its values other than NULL.
var acceptedJSON = map[string]string{
	` { } `: "",
	`{"x":[{"y":-1e3}] , "userId" : 9007199254740993}`: "9007199254740993",
	`{"userid":1.0e3,"s":"other case","j":null}`:       "1000",
	`{"\u0053":"\ud83d\ude00\/é","b":false}`:           "😀/é|false",
	`{"S":"plain","n":1.005,"f":"-Infinity"}`:          "plain|1.01|-Infinity",
	`{"userid":" 42","f":"1e2","b":"yes"}`:             "42|100|true",
	`{"S":{"bb":1e2,"c":[null]}}`:                      `{"c": [null], "bb": 100}`,
	`{"S":1.50}`:                                       "1.50",
	`{"n":"7","ts":-1}`:                                "7.00|1969-12-31 23:59:59.999+00",
	`{"d":"2024-02-03T00:00:00Z"}`:                     "2024-02-03",
	`{"j":{"bb":1e2,"c":["\r"]}}`:                      `{"c": ["\r"], "bb": 100}`,
}

var rejectedJSON = map[string]string{
	``:                                 "must be a JSON object",
	`{} x`:                             "byte 3",
	`{"x":1,}`:                         "a field name",
	`{"x":01}`:                         "invalid JSON",
	`{"S":"a\`:                         "a valid escape",
	"{\"S\":\"\xff\"}":                 "UTF-8",
	`{"S":"\ud83d"}`:                   "UTF-8",
	`{"S":"\u0000"}`:                   "U+0000",
	`{"b":1}`:                          "column b: the JSON value 1 is not of type boolean",
	`{"userid":"1.0"}`:                 "invalid input syntax for type bigint",
	`{"S":tru}`:                        "invalid JSON",
	"\x00\x00\x00\x00\x01{}":           "format = 'json'",
	`{"userid":1.5}`:                   "not of type bigint",
	`{"userid":9223372036854775808}`:   "bigint out of range",
	`{"userid":1,"userId":2}`:          "two fields",
	`{"n":999.995}`:                    "numeric field overflow",
	`{"ts":1.5}`:                       "not of type timestamptz",
	`{"d":"2023-02-29"}`:               "out of range",
	`{"x":` + strings.Repeat("[", 999): "nesting",
}

func TestDecoderReadsFieldsWithoutRetainingInput(t *testing.T) {
	for text, want := range acceptedJSON {
		input := []byte(text)
		row, err := NewDecoder(testColumns).Decode(input)
		require.NoError(t, err, text)
		clear(input)
		var got []string
		for _, v := range row {
			if !v.IsNull() {
				got = append(got, v.String())
			}
		}
		assert.Equal(t, want, strings.Join(got, "|"))
	}
}

func TestDecoderRejectsBadInput(t *testing.T) {
	for text, want := range rejectedJSON {
		_, err := NewDecoder(testColumns).Decode([]byte(text))
		assert.ErrorContains(t, err, want, text)
	}
	_, err := NewDecoder([]Column{{Name: "id", Type: Type{Kind: Int}, NotNull: true}}).Decode([]byte(`{}`))
	assert.ErrorContains(t, err, "column id must not be null")
}

func TestJSONAllocatesOnlyRowAndTexts(t *testing.T) {
	input := []byte(`{"userId":1,"S":"text","n":1.5,"ts":"2024-02-03T04:05:06.7Z","f":0.1,"other":["x"]}`)
	decoder, encoder, out := NewDecoder(testColumns), NewEncoder(testColumns), make([]byte, 0, 256)
	assert.EqualValues(t, 2, testing.AllocsPerRun(10, func() {
		row, _ := decoder.Decode(input)
		encoder.Append(out, row)
	}))
}

func FuzzDecoder(f *testing.F) {
	for _, cases := range []map[string]string{acceptedJSON, rejectedJSON} {
		for text := range cases {
			f.Add([]byte(text))
		}
	}
	decoder, encoder := NewDecoder(testColumns), NewEncoder(testColumns)
	f.Fuzz(func(t *testing.T, data []byte) {
		valid := json.Valid(data) && utf8.Valid(data)
		row, err := decoder.Decode(data)
		if err != nil {
			require.False(t, valid && strings.Contains(err.Error(), "invalid JSON at") && !bytes.Contains(data, []byte("JSON")), err)
			return
		}
		require.True(t, valid)
		again, err := decoder.Decode(encoder.Append(nil, row))
		require.NoError(t, err)
		require.Equal(t, row, again)
	})
}
