package streamsql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

const (
	salesTable = `CREATE TABLE sales (k text, n int) WITH (topic = 'sales');`
	totalsView = `CREATE VIEW totals AS SELECT k, sum(n * 2) AS total, count(*) AS sold FROM sales WHERE n > 0 GROUP BY k;`
	bestView   = `CREATE VIEW best AS SELECT id, k FROM items WHERE n < 100 ORDER BY n LIMIT 3;`
	deployed   = salesTable + totalsView + bestView + view + `SELECT id, total, sold FROM best JOIN totals USING (k);`
)

// edited runs the deployed job, and returns it with the text of a release in which some strings are replaced.
func edited(t *testing.T, replacements ...string) (job, string) {
	j := start(t, topology(t, deployed), streamtest.Partitions(2))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	j.put("sales", "", `{"k":"a","n":1}`)
	release := strings.NewReplacer(replacements...).Replace(deployed)
	require.NotEqual(t, deployed, release)
	return j, release
}

func TestEditKeepsState(t *testing.T) {
	const same = `{"id":1,"total":6,"sold":2}`
	for name, c := range map[string]struct {
		replacements []string
		want         string
	}{
		"formatting":           {[]string{" FROM ", "\n  from /* source */ ", "n * 2", "(N*2)"}, same},
		"statement order":      {[]string{totalsView + bestView, bestView + totalsView}, same},
		"aggregate order":      {[]string{"sum(n * 2) AS total, count(*) AS sold", "count(*) AS sold, sum(n * 2) AS total"}, same},
		"column order":         {[]string{"id, total, sold", "sold, total, id", "id, k", "k, id"}, `{"sold":2,"total":6,"id":1}`},
		"table alias":          {[]string{"FROM sales", "FROM sales s"}, same},
		"append-only columns":  {[]string{"(k text, n int)", "(note text, n int, k text)"}, same},
		"new append-only view": {[]string{bestView, bestView + `CREATE MATERIALIZED VIEW a WITH (topic = 'a') AS SELECT n FROM sales;`}, same},
		"error policy":         {[]string{"'sales'", "'sales', on_error = 'skip'"}, same},
		"stated consistency":   {[]string{salesTable, serial + salesTable}, same},
		"declared rename":      {[]string{salesTable, salesTable + `CALL renamed('totals', 'x'); CALL renamed('x', 'y');`, "totals", "y"}, same},
	} {
		t.Run(name, func(t *testing.T) {
			j, release := edited(t, c.replacements...)
			j.Restore(topology(t, release))
			j.put("sales", "", `{"k":"a","n":2}`)
			require.Equal(t, map[string]string{"1": c.want}, j.latest())
			j.put("items", "1", "")
			require.Empty(t, j.latest())
		})
	}
}

func TestEditIsRefused(t *testing.T) {
	const ownEdit, inputEdit = " has changed in its ", " has changed only because of its input, "
	const added = bestView + "CREATE MATERIALIZED VIEW a AS "
	for name, c := range map[string]struct{ old, new, want string }{
		"literal":           {"n * 2", "n * 3", "totals" + ownEdit + "SELECT list,"},
		"downstream":        {"n * 2", "n * 3", "v" + inputEdit + "view totals,"},
		"upstream":          {"total, sold FROM", "total FROM", "totals has the same text, but the views that read it need other"},
		"aggregate":         {"sum(", "max(", "totals" + ownEdit + "SELECT list,"},
		"distinct":          {"sum(", "sum(DISTINCT ", "totals" + ownEdit + "SELECT list,"},
		"group key":         {"FROM sales", "FROM (SELECT lower(k) AS k, n FROM sales) s", "totals" + ownEdit + "FROM clause and SELECT list,"},
		"column type":       {"n int)", "n bigint)", "totals" + inputEdit + "table sales,"},
		"source topic":      {"'sales'", "'sales-2'", "totals" + inputEdit + "table sales,"},
		"updating filter":   {"n < 100", "n < 200", "best" + ownEdit + "WHERE clause,"},
		"limit":             {"LIMIT 3", "LIMIT 4", "best" + ownEdit + "LIMIT,"},
		"direction":         {"BY n LIMIT", "BY n DESC LIMIT", "best" + ownEdit + "ORDER BY clause,"},
		"join kind":         {" JOIN ", " LEFT JOIN ", "v" + ownEdit + "FROM clause,"},
		"join order":        {"best JOIN totals", "totals JOIN best", "v" + ownEdit + "FROM clause,"},
		"view key":          {"'out'", "'out', key = 'id, sold'", "v" + ownEdit + "option key,"},
		"consistency":       {salesTable, eventual + salesTable, "v has changed from serial to eventual consistency,"},
		"undeclared rename": {"totals", "sums", "totals is no longer in the file"},
		"column alias":      {"total, sold FROM", "total, sold AS orders FROM", "v" + ownEdit + "SELECT list,"},
		"final expression":  {"total, sold FROM", "total / 100 AS total, sold FROM", "v" + ownEdit + "SELECT list,"},
		"filter of events":  {" WHERE n > 0", "", "totals" + ownEdit + "WHERE clause,"},
		"new sum of events": {bestView, added + `SELECT sum(n) FROM sales;`, "a is new, so it would lack"},
		"new view of table": {bestView, added + `SELECT sum(n) FROM items;`, "a is new, so it would lack"},
		"new view of view":  {bestView, added + `SELECT * FROM totals;`, "a is new, so it would lack"},
	} {
		t.Run(name, func(t *testing.T) {
			j, release := edited(t, c.old, c.new)
			refusal := j.Fails(func() { j.Restore(topology(t, release)) }).Error()
			require.Contains(t, position.ReplaceAllString(refusal, ""), "view "+c.want)
			require.NotRegexp(t, internalName, refusal)
			require.LessOrEqual(t, strings.Count(refusal, "view v at job.sql:"), 1)
		})
	}
}

func TestRemovedViewIsDropped(t *testing.T) {
	const other = `CREATE MATERIALIZED VIEW ab AS SELECT max(n) FROM sales;`
	for _, calls := range []string{`CALL dropped('a')`, `CALL dropped('a-group'); CALL dropped('a')`} {
		j := start(t, topology(t, deployed+other+`CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM sales`))
		j.put("sales", "", `{"k":"a","n":1}`)
		require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, deployed+calls)) }), "add CALL dropped('ab');\n")
		j.Restore(topology(t, deployed+other+calls))
		j.put("items", "1", `{"id":1,"k":"a","n":1}`)
		require.Equal(t, map[string]string{"1": `{"id":1,"total":2,"sold":1}`}, j.latest())
	}
}

func TestFilterOfAnUpdatingWindowCannotChange(t *testing.T) {
	const query = view + `SELECT window_start, count(*) FROM ` + seconds + ` GROUP BY window_start`
	j := start(t, topology(t, query))
	j.event("events", 1, 1000)
	require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, query+` HAVING count(*) > 5`)) }), "in its HAVING clause")
}

func TestAddedWindowSkipsTheOneThatHasBegun(t *testing.T) {
	const first = `CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM events;`
	j := start(t, topology(t, first))
	j.event("events", 1, 1000)
	j.Restore(topology(t, first+view+`SELECT window_start, sum(n) FROM `+seconds+` GROUP BY window_start`))
	j.event("events", 20, 1500)
	require.Empty(t, j.latest())
	j.event("events", 300, 600_000)
	require.Contains(t, fmt.Sprint(j.latest()), `"sum":300`)
}

func TestExchangingLookalikesIsRefused(t *testing.T) {
	const counts = `CREATE VIEW pos AS SELECT k, count(*) FROM events WHERE n > 0 GROUP BY k;
		CREATE VIEW neg AS SELECT k, count(*) FROM events WHERE n < 0 GROUP BY k;`
	for _, c := range []struct{ query, a, b string }{
		{`SELECT id, (SELECT count(*) FROM events WHERE %s) AS x, (SELECT count(*) FROM events WHERE %s) AS y FROM items`, "n > 0", "n < 0"},
		{`SELECT k, a.count - b.count FROM %s a JOIN %s b USING (k)`, "pos", "neg"},
		{`SELECT sum(count) FROM (SELECT count FROM %s UNION ALL SELECT -count FROM %s) u`, "pos", "neg"},
		{`SELECT count(*) FROM events a LEFT JOIN items b ON %s AND %s`, "a.n <> b.n", "10 / (a.n - b.n) > 0"},
	} {
		j := start(t, topology(t, counts+view+fmt.Sprintf(c.query, c.a, c.b)))
		j.event("events", 1, 1000)
		require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, counts+view+fmt.Sprintf(c.query, c.b, c.a))) }), "has changed in its")
	}
}

func TestLookupTableCanGainAColumn(t *testing.T) {
	const query = `CREATE TABLE t (%s k text PRIMARY KEY, n int) WITH (topic = 't');` +
		view + `SELECT sum(t.n) FROM events JOIN t FOR SYSTEM_TIME AS OF proctime() USING (k)`
	j := start(t, topology(t, fmt.Sprintf(query, "")))
	j.put("t", "a", `{"k":"a","n":2}`)
	j.event("events", 1, 1000)
	j.Restore(topology(t, fmt.Sprintf(query, "note text,")))
	j.event("events", 1, 1000)
	require.Equal(t, map[string]string{"[]": `{"sum":4}`}, j.latest())
}
