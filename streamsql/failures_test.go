package streamsql_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

func TestFailedRowIsAbsentUntilItChanges(t *testing.T) {
	ratio := streamsql.Func("ratio", func(n int32) int32 { return 10 / n })
	for name, query := range map[string]string{
		"projection":     `SELECT id, 10 / n AS x FROM items`,
		"filter":         `SELECT id, 7 - n AS x FROM items WHERE 10 / n > 0`,
		"argument":       `SELECT id, max(10 / n) AS x FROM items GROUP BY id`,
		"result":         `SELECT id, 10 / sum(n) AS x FROM items GROUP BY id`,
		"sort key":       `SELECT id, 7 - n AS x FROM items ORDER BY 10 / n LIMIT 2`,
		"join condition": `SELECT a.id, 7 - a.n AS x FROM items a LEFT JOIN items b ON a.id = b.id AND 10 * b.id / a.n > 0`,
		"panic":          `SELECT id, sum(ratio(n)) AS x FROM items GROUP BY id`,
	} {
		t.Run(name, func(t *testing.T) {
			j := start(t, topology(t, eventual+`CREATE MATERIALIZED VIEW v WITH (topic = 'out', dead_letters = 'bad') AS `+query, ratio))
			j.put("items", "1", `{"id":1,"n":2}`)
			require.Equal(t, map[string]string{"1": `{"id":1,"x":5}`}, j.latest())
			j.put("items", "1", `{"id":1,"n":0}`)
			require.Empty(t, j.latest())
			j.CrashAndWipe()
			j.put("items", "1", `{"id":1,"n":5}`)
			require.Equal(t, map[string]string{"1": `{"id":1,"x":2}`}, j.latest())
			letters := j.ReceivedBytes("bad")
			require.Len(t, letters, 1)
			require.Empty(t, letters[0].Value, "a redrive would apply the change twice")
			require.Contains(t, fmt.Sprintf("%s", letters[0].Headers), "the input row is [1,")
		})
	}
}

func TestFailureNamesTheViewAndItsRemedyWorks(t *testing.T) {
	const query = `SELECT sum(10 / n) AS x FROM events`
	j := start(t, topology(t, view+query))
	j.put("events", "", `{"n":2,"ts":1}`)
	err := j.Fails(func() { j.put("events", "", `{"n":0,"ts":2}`) })
	require.ErrorContains(t, err, "job.sql:2:26: view v: division by zero")
	require.ErrorContains(t, err, "on_error = 'skip'")
	j.Restore(topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', on_error = 'skip') AS `+query))
	j.put("events", "", `{"n":5,"ts":3}`)
	require.Equal(t, map[string]string{"[]": `{"x":7}`}, j.latest())
}

func TestViewInheritsThePolicyOfItsFirstTable(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		j := start(t, topology(t, `CREATE TABLE t (n int NOT NULL) WITH (topic = 't', dead_letters = 'bad');`+
			view+`SELECT 10 / n AS x FROM t`), vary)
		bad := []string{`{"n":0}`, `{"n":"x"}`, `{}`, `{"n":1`, `[]`}
		for _, row := range append(bad, `{"N":5}`, "") {
			j.put("t", "", row)
		}
		require.Equal(t, []string{`{"x":2}`}, j.appended())
		require.Equal(t, bad, j.Values(text("bad")))
	})
}

func TestNotInFailsForNull(t *testing.T) {
	j := start(t, topology(t, view+`SELECT id FROM items WHERE n NOT IN (SELECT n FROM events)`))
	require.ErrorContains(t, j.Fails(func() { j.put("events", "", `{"ts":1}`) }), "add IS NOT NULL")

	j = start(t, topology(t, view+`SELECT id FROM items WHERE n NOT IN (SELECT n FROM events WHERE n IS NOT NULL) AND n IS NOT NULL`))
	j.put("events", "", `{"ts":1}`)
	j.put("items", "1", `{"id":1}`)
	j.put("items", "2", `{"id":2,"n":2}`)
	require.Equal(t, map[string]string{"2": `{"id":2}`}, j.latest())
}

func TestLookupRejectsKeysThatItWouldMiss(t *testing.T) {
	j := start(t, topology(t, view+`SELECT i.k FROM events e JOIN items FOR SYSTEM_TIME AS OF proctime() i ON i.id = e.n`))
	j.put("items", "1", `{"id":1,"k":"a"}`)
	j.put("events", "", `{"n":1,"ts":1}`)
	require.Equal(t, []string{`{"k":"a"}`}, j.appended())
	require.ErrorContains(t, j.Fails(func() { j.put("items", `{"id":2}`, `{"id":2}`) }), `by the key "2"`)
}

func TestSubqueryDoesNotFailBeforeItsFirstInput(t *testing.T) {
	j := start(t, topology(t, view+`SELECT id FROM items WHERE n >= (SELECT count(*) / count(DISTINCT k) FROM items)`))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	require.Equal(t, map[string]string{"1": `{"id":1}`}, j.latest())
}

func TestRowsFailWithTheirSubquery(t *testing.T) {
	j := start(t, topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', dead_letters = 'bad') AS
		SELECT id, (SELECT coalesce(sum(n), 0)::int FROM rates) AS total FROM items`))
	j.put("items", "1", `{"id":1}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"total":0}`}, j.latest())
	j.put("rates", "a", `{"k":"a","n":2000000000,"ts":1}`)
	j.put("rates", "b", `{"k":"b","n":2000000000,"ts":1}`)
	require.Empty(t, j.latest())
	require.Contains(t, fmt.Sprintf("%s", j.ReceivedBytes("bad")[0].Headers), "integer out of range")
	j.put("rates", "a", "")
	require.Equal(t, map[string]string{"1": `{"id":1,"total":2000000000}`}, j.latest())
}

func TestCaseGuardsAJoinKey(t *testing.T) {
	j := start(t, topology(t, view+`SELECT a.id, b.n FROM items a LEFT JOIN items b ON CASE WHEN a.k ~ '^\d+$' THEN a.k::int END = b.id`))
	j.put("items", "1", `{"id":1,"k":"2"}`)
	j.put("items", "2", `{"id":2,"k":"abc","n":7}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"n":7}`, "2": `{"id":2,"n":null}`}, j.latest())
}

func TestReaderOfViewsWithDifferentPoliciesChoosesItsOwn(t *testing.T) {
	const job = `CREATE VIEW parsed WITH (dead_letters = 'bad') AS SELECT k::int AS n FROM events;
		CREATE MATERIALIZED VIEW v WITH (topic = 'out'%s) AS SELECT n FROM replies UNION ALL SELECT n FROM parsed`
	_, err := streamsql.New("job.sql", tables+fmt.Sprintf(job, ""))
	require.ErrorContains(t, err, "replies and parsed treat failed rows differently; give view v the option dead_letters")
	j := start(t, topology(t, fmt.Sprintf(job, ", dead_letters = 'bad'")))
	j.put("events", "", `{"k":"x","ts":1}`)
	require.Equal(t, []string{`{"k":"x","ts":1}`}, j.Values(text("bad")))
}
