package streamsql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

// The generated tests check that combining changes no result. These check that it happens, and which rows it leaves alone.

// inOneCommit starts a job that commits only when the test reads its output.
func inOneCommit(t *testing.T, sql string) job {
	return start(t, topology(t, eventual+sql), streamtest.CommitEvery(1_000_000), streamtest.MaxMessageBytes(30_000))
}

// repartitioned returns the number of changes in a repartition topic.
func (j job) repartitioned(name string) (n int) {
	for _, r := range j.ReceivedBytes("shop-" + name + "-repartition") {
		if r.Key != nil {
			n++
		}
	}
	return n
}

func TestRowsOfOneCommitAreCombined(t *testing.T) {
	ranked := func(function, table string) string {
		return `(SELECT n, ` + function + `() OVER (ORDER BY n DESC) AS place FROM ` + table + `) r WHERE place <= 3`
	}
	for _, c := range []struct {
		query, topic string
		records, x   int
	}{
		{`SELECT sum(n) AS x FROM events`, "v-group-input", 1, 1275},
		{`SELECT count(DISTINCT n % 20) + count(DISTINCT n % 20) FILTER (WHERE n > 45) + max(n) AS x FROM events`, "v-group-input", 1, 75},
		{`SELECT sum(s) AS x FROM (SELECT sum(n) AS s FROM events GROUP BY n % 2) g`, "v-group-input", 2, 1275},
		{`SELECT sum(s) AS x FROM (SELECT sum(n) AS s FROM ` + seconds + ` GROUP BY window_start) g`, "v-window-input", 1, 1275},
		{`SELECT sum(n) AS x FROM ` + ranked("row_number", "events"), "v-top-input", 3, 147},
		{`SELECT sum(n) AS x FROM ` + ranked("rank", "(SELECT n / 4 AS n FROM events WHERE n < 48) e"), "v-top-input", 4, 44},

		// Updating input is not combined, so these show that an operator emits only its net changes.
		{`SELECT sum(s) AS x FROM (SELECT sum(n) AS s FROM items GROUP BY n % 2) g`, "v-group-2-input", 2, 1275},
		{`SELECT sum(n) AS x FROM (SELECT n FROM items ORDER BY n DESC LIMIT 1) t GROUP BY n > 0`, "v-group-input", 1, 50},
		{`SELECT sum(n * place) AS x FROM ` + ranked("row_number", "items") + ` GROUP BY n > 0`, "v-group-input", 3, 292},
		{`SELECT sum(n) AS x FROM ` + ranked("row_number", "items") + ` GROUP BY n > 0`, "v-group-input", 3, 147},
		{`SELECT sum(n * place) AS x FROM ` + ranked("rank", "items") + ` GROUP BY n > 0`, "v-group-input", 3, 292},
	} {
		for _, policy := range []string{"fail", "skip"} {
			j := inOneCommit(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', key = 'x', on_error = '`+policy+`') AS `+c.query)
			j.latest() // the row for no input
			for n := 1; n <= 50; n++ {
				if strings.Contains(c.query, "items") {
					j.put("items", fmt.Sprint(n), fmt.Sprintf(`{"id":%d,"n":%[1]d}`, n))
				} else {
					j.event("events", n, 1000+n)
				}
			}
			want := append(make([]string, len(j.rows)), fmt.Sprintf(`{"x":%d}`, c.x)) // after a tombstone for that row
			require.ElementsMatch(t, want, j.appended(), c.query)
			require.Equal(t, c.records, j.repartitioned(c.topic), "%s: %s", policy, c.query)
		}
	}
}

func TestLateRowsAreNotCombinedWithEarlierOnes(t *testing.T) {
	for name, query := range closingQueries {
		j := inOneCommit(t, view+query+` EMIT ON WINDOW CLOSE`)
		j.event("events", 1, 1000)
		j.event("events", 2, 1999)
		j.event("events", 3, 2000)
		j.event("events", 9, 1999)
		j.event("events", 8, 1999)
		require.Equal(t, []string{`{"n":2}`}, j.appended(), name)
		require.EqualValues(t, 2, j.dropped("late"), name)
	}
}

func TestOversizedRowDisplacesNoOther(t *testing.T) {
	for _, query := range []string{
		`SELECT k FROM events ORDER BY k DESC LIMIT 1`,
		`SELECT max(k) AS k FROM events`,
		`SELECT max(k) AS k FROM events HAVING count(DISTINCT k) = 2`,
	} {
		j := inOneCommit(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', dead_letters = 'bad') AS
			WITH events AS (SELECT repeat(k, n) AS k FROM replies) `+query)
		const oversized = `{"k":"z","n":40000,"ts":1}`
		for _, row := range []string{`{"k":"b","n":1,"ts":1}`, oversized, `{"k":"a","n":1,"ts":1}`} {
			j.put("replies", "", row)
		}
		require.Equal(t, map[string]string{"[]": `{"k":"b"}`}, j.latest(), query)
		require.Equal(t, []string{oversized}, j.Values(text("bad")), query)
	}
}

func TestOversizedPartialIsNotSkipped(t *testing.T) {
	j := inOneCommit(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', on_error = 'skip') AS
		SELECT count(DISTINCT repeat(k, n)) AS x FROM events`)
	for n := range 10 {
		j.event("events", 5000+n, 1)
	}
	require.Equal(t, map[string]string{"[]": `{"x":10}`}, j.latest())
}

func TestSumOfDoublesDoesNotDependOnCommits(t *testing.T) {
	for every := 1; every <= 5; every++ {
		j := start(t, topology(t, view+`SELECT sum(k::float8) AS x FROM events`), streamtest.CommitEvery(every))
		for _, f := range []string{"1e300", "0.25", "1e100", "-1e300", "1e30", "0.5", "-1e100", "-1e30"} {
			j.put("events", "", `{"k":"`+f+`","ts":1}`)
		}
		require.Equal(t, map[string]string{"[]": `{"x":0.75}`}, j.latest())
	}
}

func TestEmptyTextIsAKeyLikeAnyOther(t *testing.T) {
	j := inOneCommit(t, view+`SELECT * FROM (SELECT k, n, row_number() OVER (PARTITION BY k ORDER BY n) AS p FROM events) r WHERE p <= 2`)
	j.put("events", "", `{"k":"","n":2,"ts":1}`)
	j.put("events", "", `{"k":"","n":1,"ts":1}`)
	require.Equal(t, map[string]string{`["",1]`: `{"k":"","n":1,"p":1}`, `["",2]`: `{"k":"","n":2,"p":2}`}, j.latest())
}

func TestMoreDistinctCountsThanAMaskHasBits(t *testing.T) {
	var counts []string
	for n := range 70 {
		counts = append(counts, fmt.Sprintf("count(DISTINCT n) FILTER (WHERE n > %d)", n))
	}
	j := inOneCommit(t, view+`SELECT `+strings.Join(counts, " + ")+` AS x FROM events`)
	for _, n := range []int{3, 70, 66, 70, 3} {
		j.event("events", n, 1)
	}
	require.Equal(t, map[string]string{"[]": `{"x":139}`}, j.latest())
}
