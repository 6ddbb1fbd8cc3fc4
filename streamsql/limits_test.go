package streamsql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

const day = 86_400_000 // ms

// list joins n copies of a format, each with its number.
func list(format, separator string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(format, "#", fmt.Sprint(i))
	}
	return strings.Join(items, separator)
}

func around(before, inner, after string, n int) string {
	return strings.Repeat(before, n) + inner + strings.Repeat(after, n)
}

// ofEvents is a view whose column x has an expression.
func ofEvents(expression string) string { return view + "SELECT " + expression + " AS x FROM events" }

// The limits are those of docs/reference/limits.md. At each, the job gets one event, and must give a result that contains a text.
func TestEachLimitAcceptsItsValueAndRefusesTheNext(t *testing.T) {
	for _, c := range []struct {
		name            string
		limit           int
		sql             func(n int) string
		result, refusal string
	}{
		{"file", 256 << 10, func(n int) string { return strings.Repeat(" ", n-len(tables+ofEvents("n"))) + ofEvents("n") },
			`{"x":7}`, "the limit is 262144"},
		{"tables and operators", 500, func(n int) string { // the job has four other tables
			return list("CREATE TABLE t# (n int) WITH (topic = 't#');", "", n-4) + ofEvents("n")
		}, `{"x":7}`, "more than 500 tables and operators"},
		{"tokens", 20_000, func(n int) string { // 21 tokens are outside the list
			return ofEvents("n IN (" + strings.Repeat("+", (n-21)%2) + "7" + strings.Repeat(",1", (n-21)/2) + ")")
		}, `{"x":true}`, "more than 20000 tokens"},
		{"parentheses", 64, func(n int) string { return ofEvents(around("(", "n", ")", n)) }, `{"x":7}`, "more than 64 levels"},
		{"operations", 400, func(n int) string { // the statement and the column take four levels
			return ofEvents("n" + strings.Repeat("+n", n-4))
		}, `{"x":2779}`, "more than 400 operations"},
		{"substring calls", 8, func(n int) string { return ofEvents(around("substring(", "k", ", 2)", n)) }, `{"x":"89"}`, "too many substring"},
		{"subqueries", 8, func(n int) string { return view + "SELECT n FROM " + around("((SELECT n FROM ", "events", ")) t", n) },
			`{"n":7}`, "several parentheses"},
		{"terms", 10_000, func(n int) string { // each reference to the column has 100 terms
			return view + "SELECT greatest(" + strings.Repeat("c,", 99) + list("n", ",", n-9901) + ") AS x FROM (SELECT least(" +
				list("n", ",", 99) + ") AS c, n FROM events) t"
		}, `{"x":7}`, "more than 10000 terms"},
		{"columns", 1600, func(n int) string { return view + "SELECT " + list("n AS c#", ",", n) + " FROM events" },
			`"c1599":7}`, "more than 1600 columns"},
		{"name", 63, func(n int) string { return view + "SELECT n AS " + strings.Repeat("x", n) + " FROM events" },
			`{"` + strings.Repeat("x", 63) + `":7}`, "more than 63 bytes"},
		{"top N", 1000, func(n int) string { return fmt.Sprint(view, "SELECT n FROM events GROUP BY n ORDER BY n LIMIT ", n) },
			`"n":7`, "at most 1000 rows"},
		{"windows per row", 10_000, func(n int) string {
			return fmt.Sprintf(view+"SELECT count(*) AS x FROM hop(events, ts, interval '1 second', interval '%d seconds')", n)
		}, `{"x":10000}`, "10000 times its advance"},
		{"window", 3660 * day, func(n int) string {
			return fmt.Sprintf(view+"SELECT window_end FROM tumble(events, ts, interval '%d ms')", n)
		}, "1980-01-09", "to 3660 days"},
		{"delay", 3660 * day, func(n int) string {
			return fmt.Sprintf("CREATE TABLE t (ts timestamptz, WATERMARK FOR ts AS ts - interval '%d ms') WITH (topic = 't');", n) + ofEvents("n")
		}, `{"x":7}`, "to 3660 days"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := streamsql.New("job.sql", tables+c.sql(c.limit+1))
			require.ErrorContains(t, err, c.refusal)
			j := start(t, topology(t, c.sql(c.limit)))
			j.put("events", "", `{"k":"0123456789","n":7,"ts":1000}`)
			j.Finish()
			require.Contains(t, strings.Join(j.appended(), ""), c.result)
		})
	}
}

func TestFunctionInFromGivesAtMost100000Rows(t *testing.T) {
	j := start(t, topology(t, viewWithDeadLetters+`SELECT i FROM events, jsonb_array_elements(k::jsonb) WITH ORDINALITY x (e, i)
		WHERE i >= 100000`))
	for _, n := range []int{100_000, 100_001} {
		j.put("events", "", `{"ts":1,"k":[`+list("0", ",", n)+`]}`)
	}
	require.Equal(t, []string{`{"i":100000}`}, j.appended())
	require.Len(t, j.ReceivedBytes("bad"), 1)
}

func TestJoinWithALongerBoundKeepsItsRowsForever(t *testing.T) {
	for bound, want := range map[int]any{3660 * day: plan.Interval, 3660*day + 1: plan.Forever} {
		sql := fmt.Sprintf(view+"SELECT b.n FROM events a JOIN replies b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + interval '%d ms'", bound)
		p, err := bind.File("job.sql", tables+sql, bind.Environment{})
		require.NoError(t, err)
		require.Equal(t, want, p.Views[0].Output.From.(*plan.Join).Method)
		j := start(t, topology(t, sql))
		j.put("events", "", `{"k":"a","ts":0}`)
		j.put("replies", "", fmt.Sprintf(`{"k":"a","n":1,"ts":%d}`, bound))
		j.put("replies", "", fmt.Sprintf(`{"k":"a","n":2,"ts":%d}`, bound+1))
		j.Finish()
		require.Equal(t, []string{`{"n":1}`}, j.appended())
	}
}
