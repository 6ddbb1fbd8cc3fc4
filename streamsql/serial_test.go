package streamsql_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

const serial, eventual = `SET consistency = 'serial';`, `SET consistency = 'eventual';`

func TestSerialWindowsIgnoreATableWithoutAWatermark(t *testing.T) {
	const query = serial + `CREATE VIEW sums AS SELECT window_start, k, sum(n) FROM ` + seconds + ` GROUP BY 1, 2 EMIT ON WINDOW CLOSE;` +
		view + `SELECT sum(sum) AS n, count(id) AS items FROM sums LEFT JOIN items ON id = sum`
	j := start(t, topology(t, query))
	j.event("events", 1, 1000)
	j.event("events", 20, 600_000)
	require.Equal(t, `{"n":1,"items":0}`, j.latest()["[]"], "the empty table does not hold the window open")
	j.put("items", "1", `{"id":1}`)
	j.Crash()
	j.event("events", 300, 600_001)
	j.event("events", 4000, 1_200_000)
	require.Equal(t, `{"n":321,"items":1}`, j.latest()["[]"], "and its Kafka timestamps close none")
}

func TestDefaultConsistencyDependsOnTheViews(t *testing.T) {
	const byDefault, independent = "serial by default, because view v joins or aggregates updating rows", "eventual by default"
	for sql, want := range map[string]string{
		view + `SELECT sum(n) FROM items`:                                                   byDefault,
		view + `SELECT DISTINCT n FROM items`:                                               byDefault,
		view + `SELECT id FROM items JOIN rates USING (k)`:                                  byDefault,
		view + `SELECT a.n - b.n` + twoCounts:                                               byDefault,
		view + `SELECT id, k FROM items WHERE n > 0`:                                        independent,
		view + `SELECT k, sum(n) FROM events GROUP BY k`:                                    independent,
		view + `SELECT count(*) FROM events JOIN replies USING (k)`:                         independent,
		view + `SELECT r.n FROM events e JOIN rates FOR SYSTEM_TIME AS OF e.ts r USING (k)`: independent,
		view + `SELECT k FROM events; CREATE VIEW unread AS SELECT sum(n) FROM items`:       independent,
		eventual + view + `SELECT sum(n) FROM items`:                                        "eventual, as the file sets it",
	} {
		p, _ := planOf(t, sql)
		var text strings.Builder
		require.NoError(t, describe.Of(p, "exactly_once").Text(&text))
		require.Contains(t, text.String(), "the consistency of job.sql is "+want, sql)
		require.Equal(t, want == byDefault, p.SQL.Statements()[0].Serial, sql)
	}
}

func TestDifferenceOfEqualTotalsIsAlwaysZeroByDefault(t *testing.T) {
	j := start(t, topology(t, view+`SELECT coalesce(a.n, 0) - coalesce(b.n, 0) AS d FROM (SELECT sum(n) AS n FROM items) a,
		(SELECT sum(n) AS n FROM (SELECT sum(n) AS n FROM items GROUP BY k) g) b`), streamtest.Partitions(3), streamtest.Workers(3))
	for id := range 29 {
		j.put("items", fmt.Sprint(id), fmt.Sprintf(`{"id":%d,"k":"%[1]d","n":1}`, id))
	}
	require.Equal(t, []string{`{"d":0}`}, j.appended())
}

func TestChangeOfConsistencyIsRefusedWithBothWaysOn(t *testing.T) {
	for before, after := range map[string]string{serial: eventual, eventual: ""} {
		j := start(t, topology(t, before+deployed))
		j.put("sales", "", `{"k":"a","n":1}`)
		refusal := j.Fails(func() { j.Restore(topology(t, after+deployed)) }).Error()
		require.Contains(t, refusal, "CALL backfill(")
		j.Restore(topology(t, regexp.MustCompile(`SET consistency = '\w+';`).FindString(refusal)+deployed))
		j.put("items", "1", `{"id":1,"k":"a","n":1}`)
		require.Equal(t, map[string]string{"1": `{"id":1,"total":2,"sold":1}`}, j.latest())
	}
}

func TestEventualJobKeepsItsStateWithMorePartitions(t *testing.T) {
	wider := strings.Replace(deployed, "'out'", "'out', partitions = 5", 1)
	_, err := streamsql.New("job.sql", tables+wider)
	require.ErrorContains(t, err, "write "+eventual)
	j := start(t, topology(t, eventual+deployed), streamtest.Partitions(2))
	j.put("sales", "", `{"k":"a","n":1}`)
	j.Restore(topology(t, eventual+wider))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"total":2,"sold":1}`}, j.latest())
}

func TestSerialJobKeepsItsStateThroughEditsAndARescale(t *testing.T) {
	j := start(t, topology(t, serial+deployed), streamtest.Partitions(2))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	j.put("sales", "", `{"k":"a","n":1}`)
	edit := strings.NewReplacer("(k text, n int)", "(note text, n int, k text)", "TABLE sales", "TABLE sold", "FROM sales", "FROM sold")
	j.Restore(topology(t, serial+edit.Replace(deployed)+`CALL renamed('sales', 'sold')`), streamtest.Partitions(5))
	j.put("sales", "", `{"k":"a","n":2}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"total":6,"sold":2}`}, j.latest())
}

func TestSerialMistakesAreRejected(t *testing.T) {
	for sql, want := range map[string]string{
		`CREATE MATERIALIZED VIEW v WITH (partitions = 2) AS SELECT count(*) FROM events;` + serial: "job.sql:2:26: the consistency is serial",

		serial + serial:              "job.sql:2:28: consistency is already set in line 2",
		`SET consistency = 'strict'`: "'serial' or 'eventual'",
	} {
		_, err := streamsql.New("job.sql", tables+sql)
		require.ErrorContains(t, err, want)
	}
}
