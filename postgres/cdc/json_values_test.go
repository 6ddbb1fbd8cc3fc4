package cdc

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

var valueCases = []struct{ sqlType, literal, json string }{
	{"bool", "true", "true"}, {"bool", "false", "false"}, {"smallint", "-3", "-3"}, {"bigint", "9223372036854775807", "9223372036854775807"},
	{"numeric", "12345678901234567890.123456789000", "12345678901234567890.123456789000"}, {"numeric", "NaN", `"NaN"`},
	{"numeric", "-Infinity", `"-Infinity"`}, {"float8", "0.30000000000000004", "0.30000000000000004"}, {"float8", "1e100", "1e+100"},
	{"float4", "Infinity", `"Infinity"`}, {"float8", "-0", "-0"},
	{"text", "a\"\\\n\t\x01é😀", `"a\"\\\n\t\u0001é😀"`}, {"text", "", `""`}, {"char(3)", "a", `"a  "`},
	{"bytea", `\x00ff10`, `"AP8Q"`}, {"bytea", "", `""`}, {"bytea", strings.Repeat("a", 1000), `"` + strings.Repeat("YWFh", 333) + `YQ=="`},
	{"timestamptz", "2024-02-03 04:05:06.789012+02", `"2024-02-03T02:05:06.789012Z"`}, {"timestamptz", "infinity", `"infinity"`},
	{"timestamptz", "0044-03-15 12:00:00+00 BC", `"0044-03-15T12:00:00Z BC"`}, {"timestamp", "2024-02-03 04:05:06", `"2024-02-03T04:05:06"`},
	{"date", "2024-02-03", `"2024-02-03"`}, {"time", "04:05:06.5", `"04:05:06.5"`}, {"timetz", "04:05:06+02", `"04:05:06+02"`},
	{"interval", "1 year 2 days 3.5 seconds", `"P1Y2DT3.5S"`},
	{"uuid", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", `"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`},
	{"json", `{"b": 1,  "b": [1e400]}`, `{"b": 1,  "b": [1e400]}`}, {"jsonb", `{"b":1.10,"a":null}`, `{"a": null, "b": 1.10}`},
	{"jsonb", "null", "null\t"}, {"json", " null ", " null \t"},
	{"int[]", "{{1,2},{NULL,4}}", "[[1,2],[null,4]]"}, {"int[]", "{}", "[]"}, {"int[]", "[0:1]={7,8}", "[7,8]"},
	{"text[]", `{"NULL",NULL,"","a,b","{\"\\}",é}`, `["NULL",null,"","a,b","{\"\\}","é"]`},
	{"bytea[]", `{"\\x01",NULL}`, `["AQ==",null]`}, {"numeric[]", "{1.50,NaN}", `[1.50,"NaN"]`}, {"bool[]", "{t,f}", "[true,false]"},
	{"timestamptz[]", `{"2024-02-03 04:05:06+01"}`, `["2024-02-03T03:05:06Z"]`}, {"jsonb[]", `{"{\"a\":1}","null"}`, `[{"a": 1},null]`},
	{"box[]", "{(1,1),(0,0);(2,2),(1,1)}", `["(1,1),(0,0)","(2,2),(1,1)"]`}, {"int2vector", "1 2", `"1 2"`}, {"point", "(1,2)", `"(1,2)"`},
	{"mood", "ok", `"ok"`}, {"mood[]", "{ok}", `["ok"]`}, {"amount", "1.5", "1.50"}, {"amount[]", "{1}", "[1.00]"},
	{"pair", "(1,x)", `"(1,x)"`}, {"tstzrange", "[2024-01-01 01:00+01,)", `"[\"2024-01-01 00:00:00+00\",)"`},
	{"inet", "192.0.2.1/24", `"192.0.2.1/24"`}, {"regclass", "t", `"public.t"`},
}

func TestValuesAreTheSameInSnapshotAndLogWhateverTheSettings(t *testing.T) {
	var columns, literals, fields []string
	for i, c := range valueCases {
		columns, literals = append(columns, fmt.Sprintf("c%d %s", i, c.sqlType)), append(literals, quoteLiteral(c.literal))
		fields = append(fields, fmt.Sprintf(`"c%d":%s`, i, c.json))
	}
	p := captureTables(t, "CREATE TYPE mood AS ENUM ('ok')", "CREATE DOMAIN amount AS numeric(9, 2)", "CREATE TYPE pair AS (a int, b text)",
		"CREATE TABLE t (id int PRIMARY KEY, "+strings.Join(columns, ", ")+")", "ALTER TABLE t REPLICA IDENTITY FULL",
		"INSERT INTO t VALUES (1, "+strings.Join(literals, ", ")+")", publishT)
	for _, setting := range []string{"DateStyle = 'German'", "TimeZone = 'Asia/Kathmandu'", "IntervalStyle = sql_standard",
		"extra_float_digits = -5", "bytea_output = escape"} {
		p.exec("ALTER DATABASE " + p.pool.Config().ConnConfig.Database + " SET " + setting)
	}
	p.source.dsn += "&TimeZone=America/Lima&client_encoding=LATIN1&options=-c%20DateStyle%3DSQL&pool_max_conns=3"
	row := `{"id":1,` + strings.Join(fields, ",") + "}"
	require.True(t, json.Valid([]byte(row)))
	p.expect("t snapshot 1 " + row)
	p.exec("UPDATE t SET id = id")
	p.expect("t update 1 " + row)
}

func FuzzStringsSurviveJSON(f *testing.F) {
	f.Add("a\"\\\x00\x1f\x7f\u2028é")
	f.Fuzz(func(t *testing.T, text string) {
		if utf8.ValidString(text) {
			var got string
			require.NoError(t, json.Unmarshal(appendString(nil, []byte(text)), &got))
			require.Equal(t, text, got)
		}
	})
}

func TestMalformedValuesAreErrors(t *testing.T) {
	bytea := &valueType{kind: byteaValue}
	array := &valueType{kind: arrayValue, element: bytea, delimiter: ','}
	for _, text := range []string{"", "{a", `{"`, `{"a\`, `{"a"`, "{zz}", `{"\\x0"}`} {
		_, err := array.appendJSON(nil, []byte(text))
		require.ErrorIs(t, err, errMalformedValue, text)
	}
}
