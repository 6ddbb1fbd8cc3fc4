package streamsql_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/internal/test/kit/confluent"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamsql/internal/format"
	"github.com/weirstream/weir/streamtest"
)

func newRegistry(t *testing.T) *srfake.Registry {
	r := srfake.New()
	t.Cleanup(r.Close)
	t.Setenv(format.RegistryVariable, r.URL())
	return r
}

// avroOf registers a schema whose values consist of integers, and returns its encoder.
func avroOf(t *testing.T, r *srfake.Registry, subject, schema string) func(...int64) []byte {
	id, _, err := r.RegisterSchema(subject, sr.Schema{Schema: schema})
	require.NoError(t, err)
	return func(numbers ...int64) []byte {
		data := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
		for _, n := range numbers {
			data = binary.AppendVarint(data, n)
		}
		return data
	}
}

// record returns an Avro schema for pairs of a name and a type.
func record(name string, pairs ...string) string {
	var fields []string
	for i := 0; i < len(pairs); i += 2 {
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, pairs[i], pairs[i+1]))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func TestTextFillsTheOnlyOrdinaryColumn(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE t (level text GENERATED ALWAYS AS (split_part(line, ' ', 1)), line text)
		WITH (topic = 't', format = 'text', dead_letters = 'bad');`+view+`SELECT * FROM t`))
	j.put("t", "", "WARN {")
	j.put("t", "", "\xff")
	require.Equal(t, []string{`{"level":"WARN","line":"WARN {"}`}, j.appended())
	require.Equal(t, []string{"\xff"}, j.appendedTo("bad"))
}

func TestRowKeepsItsIdentityWhenTheSchemaOfItsKeyChanges(t *testing.T) {
	r := newRegistry(t)
	oldKey := avroOf(t, r, "t-key", record("K", "id", `"int"`))
	newKey := avroOf(t, r, "t-key", record("K", "added", `["null","int"]`, "ID", `"long"`))
	row := avroOf(t, r, "t-value", record("V", "id", `"int"`, "n", `"int"`, "created", `"long"`))
	const sql = `CREATE TABLE t (id int PRIMARY KEY, n int, absent int, created timestamptz, WATERMARK FOR created AS created)
		WITH (topic = 't', format = 'avro', key_format = 'avro', dead_letters = 'bad');` + view + `SELECT count(*), sum(n), max(absent) FROM t`
	for _, mode := range []string{"eventual", "serial"} {
		j := start(t, inMode(t, mode, sql), streamtest.Partitions(3), streamtest.CrashEvery(7))
		created, later := noon.UnixMilli(), noon.Add(time.Second)
		for id := range int64(8) {
			j.SendBytes("t", 0, oldKey(id), row(id, 1, created), noon)
			j.SendBytes("t", 1, newKey(0, id), row(id, 100, created), later)
			if id%2 == 0 {
				j.SendBytes("t", 1, newKey(0, id), nil, later)
			}
		}
		j.Restore(inMode(t, mode, sql), streamtest.Partitions(5))
		for id := range int64(8) {
			j.SendBytes("t", 0, oldKey(id), row(id, 2, created), noon)
		}
		j.SendBytes("t", 1, newKey(0, 1), row(1, 1000, created), later)
		j.SendBytes("t", 1, oldKey(), row(1, 3, created), later)
		j.SendBytes("t", 1, oldKey(1), row(1), later)
		j.SendBytes("t", 1, nil, row(1, 3, created), later)
		require.Equal(t, map[string]string{"[]": `{"count":4,"sum":1300,"max":null}`}, j.latest(), mode)
		require.Len(t, j.appendedTo("bad"), 3)
	}
}

func inMode(t *testing.T, consistency, sql string) *stream.Topology {
	top, err := streamsql.New("job.sql", "SET consistency = '"+consistency+"';"+tables+sql)
	require.NoError(t, err)
	return top
}

func TestOutageOfTheRegistryIsWaitedOut(t *testing.T) {
	r := newRegistry(t)
	key, row := avroOf(t, r, "t-key", `"long"`), avroOf(t, r, "t-value", record("V", "n", `"int"`))
	avroOf(t, r, "t-value", record("V", "n", `"long"`)) // the latest schema is known from the start
	var failed sync.Map
	r.Intercept(func(w http.ResponseWriter, request *http.Request) bool {
		if _, again := failed.LoadOrStore(request.URL.String(), true); again || !strings.HasPrefix(request.URL.Path, "/schemas/ids/") {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	const table = `CREATE TABLE %s (id int %s GENERATED ALWAYS AS (kafka_key()::int), n int)
		WITH (topic = '%[1]s', format = 'avro', key_format = 'avro', on_error = 'skip');`
	top := topology(t, fmt.Sprintf(table, "t", "PRIMARY KEY")+fmt.Sprintf(table, "u", "")+
		view+`SELECT id, sum(t.n + u.n) FROM t JOIN u USING (id) GROUP BY id`)
	brokers := kafkatest.Fake(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "t", "u", "out")).ListenAddrs()
	client := kafkatest.NewClient(t, brokers)
	for _, topic := range []string{"t", "u"} {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: key(7), Value: row(2)}).FirstErr())
	}
	app, err := top.Build(stream.Config{Brokers: brokers, StateDir: t.TempDir()})
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(t.Context()))
	out := kafkatest.ReadAll(t, brokers, "out", kgo.ReadCommitted())[0]
	require.Len(t, out, 1)
	require.Equal(t, `{"id":7,"sum":4}`, string(out[0].Value))
}

func TestConfluentWritesTablesAndReadsViews(t *testing.T) {
	peer := confluent.Start(t, newRegistry(t).URL())
	var files descriptorpb.FileDescriptorSet
	require.NoError(t, prototext.Unmarshal([]byte(`file { name: "row.proto" syntax: "proto3" message_type { name: "Row"
		field { name: "large_id" number: 1 type: TYPE_INT64 } field { name: "price" number: 2 type: TYPE_STRING }
		field { name: "at" number: 3 type: TYPE_STRING } field { name: "tags" number: 4 type: TYPE_STRING label: LABEL_REPEATED } } }`), &files))
	descriptors, err := proto.Marshal(&files)
	require.NoError(t, err)
	const row = `{"large_id":9007199254740993,"price":"-1.29","at":"1970-01-02T00:00:00.000001Z","tags":["a"]}`
	for name, request := range map[string]confluent.Request{
		"json_schema": {Format: "JSON", Schema: `{"title":"Row"}`, Write: []any{row}},
		"protobuf":    {Format: "PROTOBUF", Schema: base64.StdEncoding.EncodeToString(descriptors), Message: "Row", Write: []any{row}},
		"avro": {
			Format: "AVRO",
			Schema: record("Row", "large_id", `["null","long"]`, "price", `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`,
				"at", `{"type":"long","logicalType":"timestamp-micros"}`,
				"tags", `{"type":"array","items":{"type":"enum","name":"E","symbols":["a"]}}`),
			Write: []any{[]any{"map", map[string][]any{
				"large_id": {"plain", 9007199254740993}, "price": {"decimal", "-1.29"}, "at": {"timestamp", 86400000001},
				"tags": {"array", [][]any{{"plain", "a"}}},
			}}},
		},
	} {
		j := start(t, topology(t, fmt.Sprintf(`CREATE TABLE t (large_id bigint, price numeric(9,2), at timestamptz, tags jsonb, absent text)
			WITH (topic = '%s', format = '%[1]s');
			CREATE MATERIALIZED VIEW v WITH (topic = '1.out', format = 'avro') AS
			SELECT *, at::date AS day, at::timestamp AS local, price * 2 AS twice,
			1.28::numeric(30,2) AS wide, true AS yes, 1 AS one, 1::float8 AS ratio, INTERVAL '1 day' AS span FROM t`, name)))
		request.Topic = name
		written := string(peer.Call(t, request).Written[0].Value)
		j.put(name, "", written)
		const prefix = 5
		j.SendRecord(text(name), stream.Record[string, string]{
			Value: written[prefix:], Headers: stream.Headers{}.With("__value_schema_id", []byte(written[:prefix])), Time: noon,
		})
		out := j.ReceivedBytes("1.out")
		require.Equal(t, out[0].Value, out[1].Value)
		require.Nil(t, out[1].Headers.Get("__value_schema_id"))
		require.Equal(t, []any{map[string]any{
			"large_id": "int 9007199254740993", "price": "decimal -129/100", "at": "time 86400000001", "tags": `string ["a"]`, "absent": nil,
			"day": "time 86400000000", "local": "time 86400000001", "twice": "string -2.58", "wide": "decimal 32/25", "yes": true,
			"one": "int 1", "ratio": "float 3ff0000000000000", "span": "string P1D",
		}}, peer.Call(t, confluent.Request{Format: "AVRO", Topic: "out", Schema: `"int"`, Read: [][]byte{out[0].Value}}).Read, name)
	}
}

func TestRowWithoutAnAvroFormFollowsThePolicyOfItsView(t *testing.T) {
	r := newRegistry(t)
	for _, query := range []string{"SELECT n, k::date FROM events", "SELECT n, max(k::date) AS k FROM events GROUP BY n"} {
		j := start(t, topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', format = 'avro', dead_letters = 'bad') AS `+query))
		j.put("events", "", `{"n":1,"k":"infinity","ts":"2025-01-01"}`)
		j.put("events", "", `{"n":2,"k":"1970-01-04","ts":"2025-01-01"}`)
		require.Equal(t, []string{"\x00\x00\x00\x00\x01\x02\x04\x02\x06"}, j.appended())
		require.Len(t, j.appendedTo("bad"), 1)
	}
	registered, _ := r.GetSchema("out-value", 1)
	require.Contains(t, registered.Schema.Schema, `{"name":"n","type":["null","int"],"default":null}`)
}

func TestUndecodableAvroIsExplainedWithoutGoTypes(t *testing.T) {
	r := newRegistry(t)
	for want, value := range map[string][]byte{
		"the value 7 has no fields": avroOf(t, r, "t-value", `"int"`)(7),
		"5 bytes of schema 2: ":     avroOf(t, r, "t-value", record("V", "n", `"int"`))(),
	} {
		j := start(t, topology(t, `CREATE TABLE t (n int) WITH (topic = 't', format = 'avro');`+view+"SELECT * FROM t"))
		require.ErrorContains(t, j.Fails(func() { j.SendBytes("t", 0, nil, value, noon) }), want)
	}
}
