package streamsql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

func TestGeneratedColumnsReadMetadata(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE t (
		k text GENERATED ALWAYS AS (kafka_key()), h text GENERATED ALWAYS AS (kafka_header('h')) STORED,
		ts timestamptz GENERATED ALWAYS AS (kafka_timestamp()), p int GENERATED ALWAYS AS (kafka_partition()),
		o bigint GENERATED ALWAYS AS (kafka_offset() + n), n int) WITH (topic = 't');`+view+`SELECT * FROM t`), streamtest.Partitions(3))
	for offset := range 2 {
		j.SendBytes("t", 2, nil, []byte(`{"k":"ignored","n":10}`), noon)
		require.Equal(t, []string{fmt.Sprintf(`{"k":null,"h":null,"ts":"2025-01-01T12:00:00Z","p":2,"o":%d,"n":10}`, 10+offset)}, j.appended())
	}
	for want, last := range map[string][]byte{`"é"`: []byte("é"), `""`: {}, `null`: nil} {
		headers := stream.Headers{}.With("h", []byte("first")).With("h", last)
		j.SendRecord(text("t"), stream.Record[string, string]{Key: "a", Value: `{"n":1}`, Time: noon, Headers: headers})
		require.Contains(t, j.appended()[0], `{"k":"a","h":`+want)
	}
	require.ErrorContains(t, j.Fails(func() { j.put("t", "\x00\x00\x00\x07", `{"n":1}`) }), "add key_format = 'integer'")
}

func TestKafkaTimestampBesideAnEventTimeOfTheValue(t *testing.T) {
	const sql = `CREATE TABLE t (id int %s, ts timestamptz, delay interval GENERATED ALWAYS AS (kafka_timestamp() - ts),
		WATERMARK FOR ts AS ts) WITH (topic = 't' %s);` + view
	const key, row = `{"id":1}`, `{"id":1,"ts":"2025-01-01T11:00:00Z"}`
	for option, value := range map[string]string{"": row, ", envelope = 'debezium'": `{"op":"c","after":` + row + `}`} {
		j := start(t, topology(t, fmt.Sprintf(sql, "PRIMARY KEY", option)+"SELECT id, delay FROM t"))
		j.put("t", key, value)
		require.Equal(t, map[string]string{"1": `{"id":1,"delay":"PT1H"}`}, j.latest())
		j.put("t", key, "")
		require.Empty(t, j.latest())
	}
	j := start(t, topology(t, fmt.Sprintf(sql, "", "")+`SELECT count(*) AS n, count(delay), min(delay)
		FROM tumble(t, ts, INTERVAL '1 minute') GROUP BY window_start EMIT ON WINDOW CLOSE`), streamtest.Partitions(1))
	j.SendBytes("t", 0, nil, []byte(row), noon)
	j.SendBytes("t", 0, nil, []byte(row), time.UnixMilli(-1))
	j.put("t", key, `{"ts":"2025-01-01T11:01:00Z"}`)
	require.Equal(t, []string{`{"n":2,"count":1,"min":"PT1H"}`}, j.appended())
}

func TestFailedGeneratedColumnFollowsThePolicyOfItsTable(t *testing.T) {
	const sql = `CREATE TABLE t (id int PRIMARY KEY GENERATED ALWAYS AS (kafka_key()::int),
		n int, x int NOT NULL GENERATED ALWAYS AS (10 / n)) WITH (topic = 't'%s);
		CREATE MATERIALIZED VIEW v WITH (topic = 'out', on_error = 'fail') AS SELECT id, x FROM t`
	for _, c := range []struct{ key, row, message string }{
		{"1", `{"n":0}`, "job.sql:3:10: column x: division by zero"},
		{"1", `{"n":null}`, "column x: it must not be null"},
		{"one", `{"n":1}`, "job.sql:2:17: column id: invalid input syntax"},
	} {
		j := start(t, topology(t, fmt.Sprintf(sql, "")))
		require.ErrorContains(t, j.Fails(func() { j.put("t", c.key, c.row) }), c.message)

		j = start(t, topology(t, fmt.Sprintf(sql, ", dead_letters = 'bad'")))
		j.put("t", "1", `{"n":"2"}`)
		j.put("t", c.key, c.row)
		require.Equal(t, map[string]string{"1": `{"id":1,"x":5}`}, j.latest())
		require.Equal(t, []string{c.row}, j.Values(text("bad")))
	}
}

func TestEmptyKeyIdentifiesARow(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE t (k text PRIMARY KEY GENERATED ALWAYS AS (kafka_key()), n int) WITH (topic = 't');`+
		view+`SELECT max(k), sum(n) FROM t`))
	j.SendBytes("t", 0, []byte{}, []byte(`{"n":1}`), noon)
	require.Equal(t, map[string]string{"[]": `{"max":"","sum":1}`}, j.latest())
	require.ErrorContains(t, j.Fails(func() { j.SendBytes("t", 0, nil, []byte(`{"n":2}`), noon) }), "has no key")
}

const integerKeys = `CREATE TABLE t (id bigint PRIMARY KEY GENERATED ALWAYS AS (kafka_key()::bigint), n int)
	WITH (topic = 't', key_format = 'integer', dead_letters = 'bad');`

var (
	intKeyed  = stream.NewTopic("t", serde.Int32, serde.String)
	longKeyed = stream.NewTopic("t", serde.Int64, serde.String)
)

func TestIntegerKeysFindTheirRowsAfterARescale(t *testing.T) {
	j := start(t, topology(t, integerKeys+view+`SELECT count(*), min(id), max(id), sum(n) FROM t`), streamtest.Partitions(2))
	send := func(row string) {
		for i := range 10 {
			j.Send(intKeyed, int32(-i), row, noon)
			j.Send(longKeyed, 5e9+int64(i), row, noon)
		}
	}
	send(`{"n":1}`)
	j.Rescale(5)
	send(`{"n":2}`)
	j.put("t", "123", `{"n":3}`)
	require.Equal(t, map[string]string{"[]": `{"count":20,"min":-9,"max":5000000009,"sum":40}`}, j.latest())
	require.Equal(t, []string{`{"n":3}`}, j.Values(text("bad")))
}

func TestLookupByIntegerKey(t *testing.T) {
	j := start(t, topology(t, integerKeys+view+`SELECT id, t.n FROM events e LEFT JOIN t FOR SYSTEM_TIME AS OF proctime() ON id = e.n`))
	j.Send(intKeyed, -1, `{"n":10}`, noon)
	j.Send(longKeyed, 0, `{"n":20}`, noon)
	for _, n := range []string{"-1", "0", "null"} {
		j.put("events", "", `{"ts":1,"n":`+n+`}`)
	}
	require.Equal(t, []string{`{"id":-1,"n":10}`, `{"id":0,"n":20}`, `{"id":null,"n":null}`}, j.appended())
	require.Empty(t, j.ReceivedBytes("bad"))
}

// perMinute takes the expression of the event time, and further options.
const perMinute = `CREATE TABLE t (s bigint, ts timestamptz GENERATED ALWAYS AS (%s), WATERMARK FOR ts AS ts - INTERVAL '5 seconds')
	WITH (topic = 't'%s);` + view + `SELECT count(*) FROM tumble(t, ts, INTERVAL '1 minute') GROUP BY window_start EMIT ON WINDOW CLOSE`

func TestLateRowsAreCopiedAndCountInOpenWindows(t *testing.T) {
	for _, eventTime := range []string{"to_timestamp(s + 1735732800)", "kafka_timestamp()"} {
		j := start(t, topology(t, fmt.Sprintf(perMinute, eventTime, "")), streamtest.Partitions(1))
		send := func(seconds ...time.Duration) {
			for _, s := range seconds {
				j.SendBytes("t", 0, nil, fmt.Appendf(nil, `{"s":%d}`, s), noon.Add(s*time.Second))
			}
		}
		send(30)
		j.Restore(topology(t, fmt.Sprintf(perMinute, eventTime, ", late = 'late'")))
		send(25, 24, 65, 59)
		j.put("t", "a", "")
		require.Equal(t, []string{`{"count":3}`}, j.appended())
		require.Equal(t, []string{`{"s":24,"ts":"2025-01-01T12:00:24Z"}`, `{"s":59,"ts":"2025-01-01T12:00:59Z"}`}, j.appendedTo("late"))
	}
}

func TestAdvanceWhenIdleClosesTheLastWindow(t *testing.T) {
	for advance, want := range map[string]int{"'true'": 1, "false": 0} {
		j := start(t, topology(t, fmt.Sprintf(perMinute, "kafka_timestamp()", ", late = 'late', idle = '10s', advance_when_idle = "+advance)))
		j.put("t", "a", `{"s":1}`)
		j.Sleep(time.Minute)
		j.Sleep(2 * time.Minute)
		require.Len(t, j.appended(), want)
		j.put("t", "a", `{"s":2}`)
		require.Len(t, j.appendedTo("late"), want)
	}
}

func TestEditOfAGeneratedColumn(t *testing.T) {
	const sql = `CREATE TABLE t (n int, k text GENERATED ALWAYS AS (concat(kafka_key(), kafka_header('h'), n + 1)) STORED)
		WITH (topic = 't');` + view + `SELECT k, count(*) FROM t GROUP BY k`
	j := start(t, topology(t, sql))
	j.put("t", "a", `{"n":1}`)
	for old, edit := range map[string]string{"n + 1": "n + 2", "'h'": "'g'", "n int": "n bigint", "'t'": "'t', key_format = 'integer'"} {
		require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, strings.Replace(sql, old, edit, 1))) }), "table t,", edit)
	}
	harmless := strings.NewReplacer("STORED", "", "n int", "o bigint GENERATED ALWAYS AS (kafka_offset()), n smallint")
	j.Restore(topology(t, harmless.Replace(sql)))
	j.put("t", "a", `{"n":1}`)
	require.Equal(t, map[string]string{"a2": `{"k":"a2","count":2}`}, j.latest())
}

func TestInputHasGeneratedColumnsWithoutMetadata(t *testing.T) {
	const sql = `CREATE TABLE t (n int, m int GENERATED ALWAYS AS (%s));` + view + `SELECT m FROM t`
	top := stream.New("app")
	input := streamsql.Input("t", top.Stream(text("t")).Map(func(n string) map[string]string { return map[string]string{"n": n} }))
	_, err := streamsql.Compile(top, "job.sql", fmt.Sprintf(sql, "kafka_offset()"), input)
	require.ErrorContains(t, err, "job.sql:1:51: the program supplies the rows of t")
	_, err = streamsql.Compile(top, "job.sql", fmt.Sprintf(sql, "n * 2"), input)
	require.NoError(t, err)
	j := start(t, top)
	j.put("t", "", "21")
	require.Equal(t, []string{`{"m":42}`}, j.appended())
}

func TestCapturedRecordFromBeforeANotNullColumnIsRead(t *testing.T) {
	for options, rejected := range map[string]int{"": 2, ", database = 'shop', table = 't'": 1} {
		j := start(t, topology(t, `CREATE TABLE t (id int PRIMARY KEY, added int NOT NULL) WITH (topic = 't', dead_letters = 'bad'`+options+`);`+
			view+`SELECT count(*), sum(added) FROM t`))
		j.put("t", "1", `{"id":1,"other":{"added":null}}`)
		j.put("t", "1", `{"id":1,"added":5}`)
		j.put("t", "2", `{"id":2, "ADDED":null}`)
		require.Equal(t, map[string]string{"[]": `{"count":1,"sum":5}`}, j.latest())
		require.Len(t, j.appendedTo("bad"), rejected, options)
	}
}
