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
		"alias":                {[]string{"sold", "orders", "FROM sales", "FROM sales s"}, `{"id":1,"total":6,"orders":2}`},
		"final expression":     {[]string{"total, sold FROM", "total / sold AS mean FROM"}, `{"id":1,"mean":3}`},
		"append-only filter":   {[]string{" WHERE n > 0", ""}, same},
		"append-only columns":  {[]string{"(k text, n int)", "(note text, n int, k text)"}, same},
		"new append-only view": {[]string{bestView, bestView + `CREATE MATERIALIZED VIEW a AS SELECT count(DISTINCT n) FROM sales;`}, same},
		"error policy":         {[]string{"'sales'", "'sales', on_error = 'skip'"}, same},
		"partitions":           {[]string{"'out'", "'out', partitions = 5"}, same},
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
	for name, c := range map[string]struct{ old, new, store string }{
		"literal":           {"n * 2", "n * 3", "totals-group"},
		"aggregate":         {"sum(", "max(", "totals-group"},
		"distinct":          {"sum(", "sum(DISTINCT ", "totals-group"},
		"group key":         {"FROM sales", "FROM (SELECT lower(k) AS k, n FROM sales) s", "totals-group"},
		"column type":       {"n int)", "n bigint)", "totals-group"},
		"source topic":      {"'sales'", "'sales-2'", "totals-group"},
		"updating filter":   {"n < 100", "n < 200", "best-top"},
		"limit":             {"LIMIT 3", "LIMIT 4", "best-top"},
		"direction":         {"BY n LIMIT", "BY n DESC LIMIT", "best-top"},
		"join kind":         {" JOIN ", " LEFT JOIN ", "v-join"},
		"join order":        {"best JOIN totals", "totals JOIN best", "v-join"},
		"view key":          {"'out'", "'out', key = 'id, sold'", "v-keys"},
		"undeclared rename": {"totals", "sums", "totals-group"},
		"new view of table": {bestView, bestView + `CREATE MATERIALIZED VIEW a AS SELECT sum(n) FROM items;`, "a-group"},
		"new view of view":  {bestView, bestView + `CREATE MATERIALIZED VIEW copied AS SELECT * FROM totals;`, "copied"},
	} {
		t.Run(name, func(t *testing.T) {
			j, release := edited(t, c.old, c.new)
			err := j.Fails(func() { j.Restore(topology(t, release)) })
			require.ErrorContains(t, err, c.store)
			require.NotContains(t, err.Error(), "declare top.")
		})
	}
}

func TestRemovedViewIsDropped(t *testing.T) {
	j := start(t, topology(t, deployed+`CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM sales`))
	j.put("sales", "", `{"k":"a","n":1}`)
	require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, deployed)) }), `CALL dropped('a-group')`)
	j.Restore(topology(t, deployed+`CALL dropped('a-group'); CALL dropped('a')`))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"total":2,"sold":1}`}, j.latest())
}

func TestFilterOfAnUpdatingWindowCannotChange(t *testing.T) {
	const query = view + `SELECT window_start, count(*) FROM ` + seconds + ` GROUP BY window_start`
	j := start(t, topology(t, query))
	j.event("events", 1, 1000)
	require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, query+` HAVING count(*) > 5`)) }), "v-window")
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
		require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, counts+view+fmt.Sprintf(c.query, c.b, c.a))) }), "is now defined as")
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
