package streamsql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func TestRecordThatContradictsItsTableFollowsTheErrorPolicy(t *testing.T) {
	const keyed, appended = "id numeric PRIMARY KEY, n int", "n int, ts timestamp"
	for name, c := range map[string]struct{ columns, key, row, want string }{
		"another primary key": {keyed, "1", `{"id":2,"n":100}`, "the same Kafka key but another primary key"},
		"no key":              {keyed, "", `{"id":2,"n":100}`, "has no key to identify its row"},
		"no matching field":   {appended, "1", `{"after":{"n":100}}`, "no field matches a column"},
		"seconds":             {appended, "1", `{"n":100,"ts":1772356200}`, "evidently counts seconds"},
		"microseconds":        {appended, "1", `{"n":100,"ts":1772356200000000}`, "or microseconds"},
	} {
		for _, mode := range []string{serial, eventual} {
			t.Run(name+" "+mode, func(t *testing.T) {
				file := mode + `CREATE TABLE t (` + c.columns + `) WITH (topic = 't'%s);` + view + `SELECT count(*), sum(n) FROM t`
				j := start(t, topology(t, fmt.Sprintf(file, "")))
				j.put("t", "1", `{"id":1,"n":5}`)
				var key []byte
				if c.key != "" {
					key = []byte(c.key)
				}
				require.ErrorContains(t, j.Fails(func() { j.SendBytes("t", 0, key, []byte(c.row), noon) }), c.want)
				j.Restore(topology(t, fmt.Sprintf(file, ", dead_letters = 'bad'")))
				require.Equal(t, map[string]string{"[]": `{"count":1,"sum":5}`}, j.latest())
				require.Equal(t, []string{c.row}, j.appendedTo("bad"))
			})
		}
	}
}

func TestRecordsThatOnlyResembleAMistakeAreRead(t *testing.T) {
	j := start(t, topology(t, view+`SELECT count(*), sum(n) FROM items`))
	j.put("items", "order-1", `{"id":1,"n":1}`)
	j.put("items", "order-1", `{"id":1.0,"n":2}`)
	j.put("items", "order-1", "")
	j.put("items", "order-1", `{"id":2,"n":4}`) // the key is free again
	j.SendBytes("items", 0, nil, nil, noon)
	require.Equal(t, map[string]string{"[]": `{"count":1,"sum":4}`}, j.latest())

	j = start(t, topology(t, `CREATE TABLE t (id int, born timestamp) WITH (topic = 't');`+view+`SELECT born::date FROM t`))
	for _, row := range []string{`{}`, `{"id":1,"other":1}`, `{"born":1728000000}`, `{"born":-86400000}`, `{"born":253402300799999}`} {
		j.put("t", "", row)
	}
	require.Equal(t, `{"born":null} {"born":null} {"born":"1970-01-21"} {"born":"1969-12-31"} {"born":"9999-12-31"}`,
		strings.Join(j.appended(), " "))
}

func TestATabTellsJSONsNullFromNULL(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE t (doc jsonb, n int) WITH (topic = 't');`+view+`SELECT doc, doc IS NULL AS absent, n FROM t`))
	j.put("t", "", "{\"doc\":null\t,\"n\":null\t}")
	j.put("t", "", "{\n\t\"doc\":\tnull,\n\t\"n\": null\n}")
	require.Equal(t, []string{"{\"doc\":null\t,\"absent\":false,\"n\":null}", `{"doc":null,"absent":true,"n":null}`}, j.appended())
}

func TestCorrectedDeclarationsReadTheRejectedRecords(t *testing.T) {
	for _, c := range []struct{ columns, query, want string }{
		{"id int, n int, ts timestamp", "SELECT sum(n) FROM (SELECT DISTINCT ON (id) n FROM t ORDER BY id, ts DESC) latest", `{"sum":105}`},
		{"after jsonb, n int GENERATED ALWAYS AS ((after->>'n')::int), id int", "SELECT sum(n) FROM t", `{"sum":7}`},
		{"at bigint, ts timestamptz GENERATED ALWAYS AS (to_timestamp(at))", "SELECT max(ts) FROM t", `{"max":"2026-03-01T09:10:00Z"}`},
	} {
		j := start(t, topology(t, `CREATE TABLE t (`+c.columns+`) WITH (topic = 't');`+view+c.query))
		j.put("t", "1", `{"id":1,"n":100,"at":1772356200,"after":{"n":7}}`)
		j.put("t", "1", `{"id":2,"n":5,"at":0}`)
		require.Equal(t, map[string]string{"[]": c.want}, j.latest())
	}
}

func TestOneKeyInTwoPartitionsStopsTheJob(t *testing.T) {
	for partitionOfUpdate, want := range []string{"", "topic items has equal keys in several partitions"} {
		brokers := kafkatest.Fake(t, kfake.NumBrokers(1), kfake.SeedTopics(2, "items", "out")).ListenAddrs()
		client := kafkatest.NewClient(t, brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, w := range []struct{ id, partition int }{{1, 0}, {2, 1}, {1, partitionOfUpdate}} {
			row := fmt.Appendf(nil, `{"id":%d,"n":1}`, w.id)
			r := &kgo.Record{Topic: "items", Partition: int32(w.partition), Key: fmt.Append(nil, w.id), Value: row}
			require.NoError(t, client.ProduceSync(t.Context(), r).FirstErr())
		}
		app, err := topology(t, view+`SELECT sum(n) FROM items`).Build(stream.Config{Brokers: brokers, StateDir: t.TempDir(), Workers: 1})
		require.NoError(t, err)
		if err = app.RunUntilEnd(t.Context()); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

func TestStatingTheZoneAndTheCollationIsNoEdit(t *testing.T) {
	for _, query := range []string{
		`SELECT date(ts), lower(k#), min(k#), count(*) FROM rates WHERE k# < 'x' GROUP BY 1, 2`,
		`SELECT k#, n FROM rates ORDER BY n, k# LIMIT 3`, `SELECT k, n FROM rates ORDER BY k# DESC LIMIT 3`,
		`SELECT * FROM (SELECT id, k, row_number() OVER (PARTITION BY lower(k#) ORDER BY k#) AS place FROM items) r WHERE place = 1`,
		`SELECT n, string_agg(DISTINCT k#, ',' ORDER BY k#) FROM items GROUP BY n`,
		`SELECT id FROM items i JOIN rates r ON i.k# = r.k AND upper(i.k#) < r.k`,
	} {
		stored := inventoryOf(t, view+strings.ReplaceAll(query, "#", ""))
		release := `SET TIME ZONE 'UTC';` + view + strings.ReplaceAll(query, "#", ` COLLATE "C"`)
		verdict, text := compare(t, stored, release)
		require.Equal(t, releasecheck.Rolling, verdict, text)
		p, _ := planOf(t, release)
		require.Empty(t, releasecheck.EditedStatements(stored, p), query)
	}
}

func TestOldAvroRecordsAreResolvedByTheLatestSchema(t *testing.T) {
	r := newRegistry(t)
	const added = `"int","default":1},{"name":"day","type":{"type":"int","logicalType":"date"},"default":1},` +
		`{"name":"note","type":["null","int"],"default":null`
	inner := func(more ...string) string { return record("Line", append([]string{"sku", `"int"`}, more...)...) }
	for name, c := range map[string]struct {
		old, latest, columns, query string
		oldRecord, newRecord        []int64
		want                        string
	}{
		"default": {
			record("V", "id", `"int"`), record("V", "id", `"int"`, "qty", added), "qty int, day date, note int", "sum(qty), min(day), count(note)",
			[]int64{1}, []int64{2, 5, 9, 0}, `{"sum":6,"min":"1970-01-02","count":0}`,
		},
		"nested": {
			record("V", "line", inner()), record("V", "line", inner("qty", `"int","default":1`)), "line jsonb", "sum((line->>'qty')::int)",
			[]int64{1}, []int64{2, 5}, `{"sum":6}`,
		},
		"alias": {
			record("V", "n", `"int"`), record("V", "qty", `"int","aliases":["n"]`), "qty int", "sum(qty)", []int64{1}, []int64{5}, `{"sum":6}`,
		},
	} {
		old, latest := avroOf(t, r, name+"-value", c.old), avroOf(t, r, name+"-value", c.latest)
		j := start(t, topology(t, fmt.Sprintf(`CREATE TABLE t (%s) WITH (topic = '%s', format = 'avro'); %s SELECT %s FROM t`,
			c.columns, name, view, c.query)))
		j.put(name, "", string(old(c.oldRecord...)))
		j.put(name, "", string(latest(c.newRecord...)))
		require.Equal(t, map[string]string{"[]": c.want}, j.latest(), name)
	}
}
