package streamsql_test

import (
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/value"
	"github.com/weirstream/weir/streamtest"
)

// recorded returns the keys and values that Debezium 3.7.1 has written for a table in TestDebeziumFormat of postgres/benchmarks/cdc. Each
// line of the file has the connector and table, a key, and a value.
//
// The connector avro has the events of the connector schemas, converted by the AvroData of Apicurio's Connect converter 2.6.13, in
// Base64. Its table schema has their IDs and schemas.
func recorded(t *testing.T, table string) (records [][]string) {
	f, err := os.Open("testdata/debezium.tsv.gz")
	require.NoError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	require.NoError(t, err)
	all, err := io.ReadAll(unzipped)
	require.NoError(t, err)
	for line := range strings.SplitSeq(string(all), "\n") {
		if fields := strings.Split(line, "\t"); fields[0] == table {
			records = append(records, fields[1:])
		}
	}
	return records
}

func (j job) putRecorded(t *testing.T, table string) {
	for _, r := range recorded(t, table) {
		if strings.HasPrefix(table, "avro.") {
			r = []string{fromBase64(t, r[0]), fromBase64(t, r[1])}
		}
		j.put("t", r[0], r[1])
	}
}

func fromBase64(t *testing.T, text string) string {
	data, err := base64.StdEncoding.DecodeString(text)
	require.NoError(t, err)
	return string(data)
}

func registerRecorded(t *testing.T) {
	r := newRegistry(t)
	for _, schema := range recorded(t, "avro.schema") {
		avroOf(t, r, schema[0], schema[1])
	}
}

// recordedColumns has columns of the table samples, with their values in PostgreSQL. Each value has a row of its own.
var recordedColumns = [][]string{
	{"c0 boolean", "true", "false"}, {"c3 bigint", "9223372036854775807"}, {"c5 real", "1.5", "0.1", "10000000000", "NaN", "-Infinity"},
	{"c7 numeric(10,2)", "0.00", "1.50", "-0.01", "1.28", "-1.28", "-1.29", "99999999.99"},
	{"c8 numeric(30)", "123456789012345678901234567890"}, {"c14 text", "", "AP8Q"},
	{"c18 date", "2024-02-29", "1969-12-31", "0001-01-01", "infinity", "-infinity"},
	{"c23 timestamp(6)", "2024-02-03 04:05:06.789012", "1969-12-31 23:59:59.5", "0044-03-15 12:00:00 BC", "infinity", "-infinity"},
	{"c24 timestamp(3)", "2024-02-03 04:05:06.789", "infinity", "-infinity"}, {"c25 timestamp(0)", "2024-02-03 04:05:06"},
	{"c26 timestamptz", "2024-02-03 02:05:06.789+00", "2024-02-03 04:05:00+00", "12024-02-03 04:05:06+00", "infinity", "-infinity"},
	{"c31 json", `{"a": [1, 2]}`, "null"}, {"c41 jsonb", "[]", "[1, null, 3]"},
	{"c9 numeric(30,9)", "0.000000000", "1.500000000", "100.000000000", "-0.000120000", "12345678901234567890.123456789"},
}

// describedColumns can be read only with a schema.
var describedColumns = [][]string{
	{"c19 interval", "00:00:00", "04:05:06.789012", "24:00:00"}, {"c20 text", "04:05:06.789"}, {"c40 numeric", "1.50"},
	{"c43 jsonb", "[1.50]"}, {"c45 jsonb", `["2024-02-29"]`},
}

func TestRecordsOfDebeziumGiveTheRowsOfItsDatabase(t *testing.T) {
	registerRecorded(t)
	for connector, option := range map[string]string{
		"schemas": "", "avro": ", format = 'avro'", "precise": ", decimals = 'precise'", "string": ", decimals = 'string'",
	} {
		table := `CREATE TABLE t (id int PRIMARY KEY, %s) WITH (topic = 't', envelope = 'debezium'` + option + ");" + view
		j := start(t, topology(t, fmt.Sprintf(table, "n int, added date")+"SELECT * FROM t"))
		j.putRecorded(t, connector+".plain")
		require.Equal(t, map[string]string{"3": `{"id":3,"n":3,"added":null}`, "4": `{"id":4,"n":null,"added":"2024-01-01"}`}, j.latest())

		columns := recordedColumns
		if connector == "schemas" || connector == "avro" {
			columns = append(columns, describedColumns...)
		}
		var declared, texts, want, got []string
		for _, c := range columns {
			declared, texts, want = append(declared, c[0]), append(texts, strings.Fields(c[0])[0]+"::text"), append(want, c[1:]...)
		}
		j = start(t, topology(t, fmt.Sprintf(table+"SELECT * FROM (SELECT id, coalesce(%s) AS text FROM t) r WHERE text IS NOT NULL",
			strings.Join(declared, ","), strings.Join(texts, ","))))
		j.putRecorded(t, connector+".samples")
		for _, text := range j.latest() {
			var row struct{ Text string }
			require.NoError(t, json.Unmarshal([]byte(text), &row))
			got = append(got, row.Text)
		}
		require.ElementsMatch(t, want, got, connector)
	}
}

func TestEventsAreNeverGuessed(t *testing.T) {
	const key, precise = `{"id":1}`, ", decimals = 'precise'"
	event := func(x string) string { return `{"op":"c","after":{"id":1,"x":` + x + `}}` }
	array := func(dimensions int, elements string) string {
		const decimal = `"name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"16000"}`
		nest := func(opening, inner, closing string) string {
			return strings.Repeat(opening, dimensions) + inner + strings.Repeat(closing, dimensions)
		}
		return fmt.Sprintf(`{"schema":{"fields":[{"field":"after","fields":[{"field":"x",%s}]}]},"payload":%s}`,
			nest(`"items":{`, decimal, "}"), event(nest("[", elements, "]")))
	}
	for _, c := range []struct{ column, option, key, value, want string }{
		{"timestamp", "", key, event("1"), "timestamp(3) for milliseconds"},
		{"numeric(9,2)", "", key, event(`"1234"`), "decimals = 'precise' or 'string'"},
		{"bigint", precise, key, event(`"1234"`), "numeric(precision, scale)"},
		{"numeric(9,2)", precise, key, event(`"1.5"`), "not a decimal"},
		{"text", "", key, event(`"__debezium_unavailable_value"`), "REPLICA IDENTITY FULL"},
		{"int", "", "", `{"op":"t"}`, "was truncated"},
		{"int", "", "", event("1"), "has no key"},
		{"int", "", `{"id":1,"tenant":2}`, event("1"), "columns of the PRIMARY KEY"},
		{"int", "", strings.Repeat(`{"schema":{},"payload":`, 2) + key + "}}", event("1"), "columns of the PRIMARY KEY"},
		{"int", "", "\x00", event("1"), "key_format"},
		{"int", "", key, "\x00", "format = 'avro'"},
		{"jsonb", "", key, array(7, "1"), "more than 6 dimensions"},
		{"int", "", key, array(1, strings.Repeat(`"AQ==",`, 1100)+"1"), value.ErrTextTooLong.Error()},
		{"int", "", key, key, "remove the option envelope"},
	} {
		j := start(t, topology(t, fmt.Sprintf(`CREATE TABLE t (id int PRIMARY KEY, x %s)
			WITH (topic = 't', envelope = 'debezium', dead_letters = 'bad' %s);`+view+"SELECT * FROM t", c.column, c.option)))
		j.SendBytes("t", 0, append([]byte(nil), c.key...), []byte(c.value), noon)
		letters := j.ReceivedBytes("bad")
		require.Len(t, letters, 1, c.want)
		require.Equal(t, c.value, string(letters[0].Value))
		require.Contains(t, fmt.Sprintf("%s", letters[0].Headers), c.want)
		require.Empty(t, j.latest())
	}
}

func TestAvroEventsAreOrderedByTheLogAndReadInTheUnitsOfTheirSchemas(t *testing.T) {
	r := newRegistry(t)
	// The operation is an enum only because avroOf cannot write strings.
	connector := func(unit string) (key, event func(...int64) []byte) {
		column := `{"type":"long","connect.name":"io.debezium.time.` + unit + `"}`
		return avroOf(t, r, "t-key", record("Key", "at", column)), avroOf(t, r, "t-value", record("Envelope",
			"source", record("Source", "lsn", `"long"`), "op", `{"type":"enum","name":"Op","symbols":["u","d"]}`,
			"after", `[`+record("Value", "at", column, "n", `"int"`)+`,"null"]`))
	}
	oldKey, oldEvent := connector("Timestamp")
	newKey, newEvent := connector("MicroTimestamp")
	j := start(t, topology(t, `CREATE TABLE t (at timestamp PRIMARY KEY, n int, WATERMARK FOR at AS at)
		WITH (topic = 't', format = 'avro', envelope = 'debezium', late = 'late');`+view+"SELECT * FROM t"), streamtest.Partitions(2))
	j.SendBytes("t", 1, newKey(1e6), newEvent(3, 1, 1), noon)
	j.SendBytes("t", 1, newKey(2e6), newEvent(4, 0, 0, 2e6, 40), noon)
	j.SendBytes("t", 0, oldKey(1e3), oldEvent(1, 0, 0, 1e3, 10), noon.Add(time.Second))
	j.SendBytes("t", 0, oldKey(2e3), oldEvent(2, 0, 0, 2e3, 20), noon.Add(time.Second))
	require.Equal(t, map[string]string{"1970-01-01T00:00:02": `{"at":"1970-01-01T00:00:02","n":40}`}, j.latest())
	require.Empty(t, j.appendedTo("late"), "a delete does not advance the watermark")
}

func TestShardsOfARoutedTopicKeepTheirOwnRows(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE t (shard text GENERATED ALWAYS AS (kafka_key()::jsonb->>'__dbz__physicalTableIdentifier'),
		id int, PRIMARY KEY (shard, id)) WITH (topic = 't', envelope = 'debezium');`+view+"SELECT * FROM t"))
	const key = `{"id":1,"__dbz__physicalTableIdentifier":%q}`
	j.put("t", fmt.Sprintf(key, "a"), `{"op":"c","after":{"id":1}}`)
	j.put("t", fmt.Sprintf(key, "b"), `{"op":"c","after":{"id":1}}`)
	j.put("t", fmt.Sprintf(key, "b"), `{"op":"d"}`)
	require.Equal(t, map[string]string{`["a",1]`: `{"shard":"a","id":1}`}, j.latest())
}
