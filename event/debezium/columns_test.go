package debezium_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A column is a value with the members of its schema.
type column struct{ name, schema, value string }

func typed(name string) string { return fmt.Sprintf(`"type":%q`, name) }

func timeType(name string) string { return `"type":"int64","name":"io.debezium.time.` + name + `"` }

func decimalType(scale int) string {
	return fmt.Sprintf(`"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"%d"}`, scale)
}

// unscaled encodes an integer like Java's BigInteger.
func unscaled(n int64) string {
	encoded := []byte{byte(n)}
	for n < -128 || n > 127 {
		n >>= 8
		encoded = append([]byte{byte(n)}, encoded...)
	}
	text, _ := json.Marshal(encoded)
	return string(text)
}

func structOf(columns ...column) (schema, object string) {
	for _, c := range columns {
		schema += fmt.Sprintf(`,{%s,"field":%q}`, c.schema, c.name)
		object += fmt.Sprintf(`,%q: %s`, c.name, c.value)
	}
	return `"type":"struct","fields":[` + schema[1:] + `]`, "{" + object[1:] + "}"
}

// wrapped returns a struct as JsonConverter writes it, with a schema if its first column has one.
func wrapped(columns ...column) string {
	schema, object := structOf(columns...)
	if columns[0].schema == "" {
		return object
	}
	return `{"schema":{` + schema + `},"payload":` + object + `}`
}

func creation(c column) string {
	schema, object := structOf(c)
	if c.schema == "" {
		schema = ""
	}
	return wrapped(column{"after", schema, object}, column{"op", typed("string"), `"c"`})
}

type money struct{ Text string }

func (m *money) UnmarshalJSON(src []byte) error {
	var encoded []byte
	err := json.Unmarshal(src, &encoded)
	m.Text = debezium.Decimal(encoded, 2).FloatString(2)
	return err
}

type everyType struct {
	Bool   bool
	Int    *int16
	Float  float64
	Text   string
	Digits string
	Number json.Number
	Rat    *big.Rat
	Bytes  []byte
	Time   time.Time
	List   []float64
	Money  money
	Quoted int `json:",string"`
}

func (r everyType) show(field string) string {
	switch field {
	case "bytes":
		return debezium.Decimal(r.Bytes, 2).FloatString(4)
	case "rat":
		return r.Rat.FloatString(4)
	case "int":
		return fmt.Sprint(*r.Int)
	}
	return fmt.Sprint(map[string]any{
		"bool": r.Bool, "float": r.Float, "text": r.Text, "number": r.Number, "list": r.List, "money": r.Money.Text,
		"time": r.Time.Format(time.RFC3339Nano), "quoted": r.Quoted, "digits": r.Digits,
	}[field])
}

func everyTypeDriver(t *testing.T) *streamtest.Driver {
	top := stream.New("app")
	debezium.Table[int64, everyType](top, "db.t")
	return streamtest.New(t, top, streamtest.CrashEvery(7))
}

func TestColumnsAreConvertedToTheirFields(t *testing.T) {
	d := everyTypeDriver(t)
	for _, c := range []struct{ field, schema, value, want string }{
		{"rat", decimalType(4), unscaled(125000), "12.5000"},
		{"rat", decimalType(4), unscaled(-1), "-0.0001"},
		{"rat", decimalType(4), unscaled(0), "0.0000"},
		{"rat", decimalType(-2), unscaled(128), "12800.0000"},
		{"rat", decimalType(4), "1.25E+1", "12.5000"},
		{"bytes", decimalType(2), unscaled(1250), "12.5000"},
		{"rat", "", `{"scale":3,"value":` + unscaled(-12800) + `}`, "-12.8000"},
		{"rat", typed("int32"), "12", "12.0000"},
		{"rat", typed("string"), `"12.50"`, "12.5000"},
		{"money", decimalType(2), unscaled(1250), "12.50"},
		{"number", decimalType(4), unscaled(125000), "12.5"},
		{"number", decimalType(0), `"1234"`, "-2658824"},
		{"number", typed("string"), `"12.50"`, "12.50"},
		{"float", decimalType(4), unscaled(125000), "12.5"},
		{"list", `"type":"array","items":{` + decimalType(1) + `}`, "[" + unscaled(5) + ", " + unscaled(-15) + "]", "[0.5 -1.5]"},
		{"bool", typed("int16"), "1", "true"},
		{"bool", "", "0", "false"},
		{"bool", "", "2", "true"},
		{"bool", typed("boolean"), "true", "true"},
		{"int", "", "true", "1"},
		{"int", decimalType(2), unscaled(1200), "12"},
		{"int", typed("double"), "12.0", "12"},
		{"int", typed("string"), `"12"`, "12"},
		{"digits", typed("int32"), "12", "12"},
		{"text", decimalType(2), `"BOI="`, "BOI="},
		{"quoted", typed("string"), `"12"`, "12"},
		{"time", timeType("Date"), "-1", "1969-12-31T00:00:00Z"},
		{"time", timeType("Timestamp"), "1500", "1970-01-01T00:00:01.5Z"},
		{"time", timeType("MicroTimestamp"), "1500", "1970-01-01T00:00:00.0015Z"},
		{"time", timeType("NanoTime"), "1500", "1970-01-01T00:00:00.0000015Z"},
		{"time", typed("string"), `"2026-01-01T12:00:00Z"`, "2026-01-01T12:00:00Z"},
	} {
		send(d, 0, `{"id":1}`, creation(column{c.field, c.schema, c.value}))
		require.Equal(t, c.want, maps.Collect(d.Store[int64, everyType]("db.t"))[1].show(c.field), "%v", c)
	}
}

func TestColumnsAreNeitherRoundedNorGuessed(t *testing.T) {
	for _, c := range []column{
		{"int", decimalType(2), unscaled(1250)},
		{"int", decimalType(0), unscaled(1 << 20)},
		{"int", "", `"1234"`},
		{"int", "", "1e999999"},
		{"int", typed("string"), `"007"`},
		{"float", decimalType(1 << 20), unscaled(1)},
		{"float", decimalType(2), `""`},
		{"float", decimalType(2), `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`},
		{"float", "", `{"value":"AQ=="}`},
		{"bool", typed("string"), `"no"`},
		{"time", "", "1500"},
		{"time", timeType("MicroTimestamp"), "9223372036825200000"}, // PostgreSQL's infinity
		{"time", typed("string"), `"infinity"`},
		{"text", timeType("Date"), "1500"},
	} {
		d := everyTypeDriver(t)
		require.ErrorContains(t, d.Fails(func() { send(d, 0, `{"id":1}`, creation(c)) }), "does not fit its field", "%v", c)
	}
}

func TestBytesOfDecimalsAreUnchanged(t *testing.T) {
	type key struct {
		ID     []byte
		Active bool
	}
	top := stream.New("app")
	debezium.Table[key, row](top, "db.t")
	d := streamtest.New(t, top)
	stored := func(active string) (data []byte) {
		id := wrapped(column{"id", decimalType(2), unscaled(7)}, column{"active", typed("int16"), active})
		send(d, 0, id, creation(column{"data", decimalType(2), unscaled(9)}))
		for k, r := range d.Store[key, row]("db.t") {
			require.Equal(t, key{[]byte{7}, true}, k)
			data = r.Data
		}
		return data
	}
	require.Equal(t, []byte{9}, stored("1"))
	require.Equal(t, []byte{9}, stored("true"))
}

func requireOneRow[K any](t *testing.T, keys ...column) {
	d := streamtest.New(t, tableOf[K, row](), streamtest.Partitions(3))
	for _, key := range keys {
		send(d, 0, wrapped(key), creation(key))
	}
	var stored []K
	for key := range d.Store[K, row]("db.t") {
		stored = append(stored, key)
	}
	require.Len(t, stored, 1)
}

func TestConvertedKeyStaysTheSameAfterAMigration(t *testing.T) {
	decimals := []column{{"id", typed("int32"), "12"}, {"id", decimalType(2), unscaled(1200)}, {"id", decimalType(4), unscaled(120000)}}
	requireOneRow[json.Number](t, decimals...)
	requireOneRow[*big.Rat](t, decimals...)
	requireOneRow[struct{ ID *big.Rat }](t, decimals...)
	requireOneRow[time.Time](t, column{"id", timeType("Date"), "1"}, column{"id", timeType("Timestamp"), "86400000"})
}
