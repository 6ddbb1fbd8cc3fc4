package streamsql_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

// All tests of this package overwrite borrowed rows when they are released. These send texts of one length, so that each takes the memory
// of the one before, to each kind of operator that keeps some.

var fruits = []string{"pear", "kiwi", "plum", "kiwi", "lime", "date"}

// sendFruits sends a row of events for each of fruits, with n from 1. The value has a further field of some bytes.
func (j job) sendFruits(padding int) {
	for i, fruit := range fruits {
		j.put("events", "", fmt.Sprintf(`{"k":%q,"n":%d,"ts":%d,"more":%q}`, fruit, i+1, 1000+i, strings.Repeat("x", padding)))
	}
}

func TestOperatorsKeepNoBorrowedText(t *testing.T) {
	const asOf = `events e JOIN rates FOR SYSTEM_TIME AS OF e.ts r ON r.k = e.k`
	const lookup = `events e LEFT JOIN items FOR SYSTEM_TIME AS OF proctime() i ON i.id = e.n`
	for name, c := range map[string]struct{ query, want string }{
		"aggregate": {`SELECT min(k) || max(k) AS x FROM events`, "dateplum"},
		"group key": {`SELECT k AS x FROM events GROUP BY k HAVING count(*) = 2`, "kiwi"},
		"distinct": {`SELECT string_agg(DISTINCT k, '' ORDER BY k) || max(k) FILTER (WHERE n > 1) || count(k) FILTER (WHERE n > 1) AS x
			FROM events`, "datekiwilimepearplumplum5"},
		"top":       {`SELECT k AS x FROM events ORDER BY k DESC LIMIT 2`, "pear plum"},
		"ties":      {`SELECT k || n AS x FROM events WHERE k > 'e' ORDER BY k FETCH FIRST 1 ROW WITH TIES`, "kiwi2 kiwi4"},
		"join":      {`SELECT a.k || b.k AS x FROM events a JOIN events b ON a.n = b.n + 4`, "datekiwi limepear"},
		"as-of":     {`SELECT e.k || r.n AS x FROM ` + asOf, "kiwi7 kiwi7 lime8"},
		"as-of top": {`SELECT DISTINCT ON (e.k) e.k || e.n AS x FROM ` + asOf + ` ORDER BY e.k, e.n`, "kiwi2 lime5"},
		"lookup":    {`SELECT max(e.k || i.k) || min(e.k) AS x FROM ` + lookup, "plumfigdate"},
		"tumbling": {`SELECT k || max(k) AS x FROM tumble(events, ts, INTERVAL '1 second')
			GROUP BY k, window_start HAVING count(*) = 2`, "kiwikiwi"},
		"hopping": {`SELECT k || max(k) || extract(epoch FROM window_start)::int AS x
			FROM hop(events, ts, INTERVAL '1 second', INTERVAL '2 seconds')
			GROUP BY k, window_start HAVING count(*) = 2 EMIT ON WINDOW CLOSE`, "kiwikiwi0 kiwikiwi1"},
		"sessions": {`SELECT k || min(k) AS x FROM session(events, ts, INTERVAL '1 second')
			GROUP BY k, window_start, window_end HAVING count(*) = 2`, "kiwikiwi"},
		"windows": {`SELECT max(k) || count(DISTINCT k) || extract(epoch FROM window_start)::int AS x
			FROM hop(events, ts, INTERVAL '1 second', INTERVAL '2 seconds') GROUP BY window_start`, "plum50 plum51"},
	} {
		isAppendOnly, head := name == "join" || name == "as-of", view
		if !isAppendOnly {
			head = `CREATE MATERIALIZED VIEW v WITH (topic = 'out', key = 'x') AS `
		}
		for _, consistency := range []string{"eventual", "serial"} {
			for _, padding := range []int{0, 5000} { // a large record is not borrowed
				t.Run(fmt.Sprint(name, " ", consistency, " ", padding), func(t *testing.T) {
					sql := `SET consistency = '` + consistency + `';` + head + c.query
					j := start(t, topology(t, sql), streamtest.CommitEvery(1_000_000))
					j.sendReferenceRows(c.query)
					j.sendFruits(padding)
					j.Finish()
					require.Equal(t, c.want, strings.Join(j.column(isAppendOnly), " "))
				})
			}
		}
	}
}

// sendReferenceRows fills the tables that a query joins with events.
func (j job) sendReferenceRows(query string) {
	if strings.Contains(query, "rates") {
		j.put("rates", "kiwi", `{"k":"kiwi","n":7,"ts":1}`)
		j.put("rates", "lime", `{"k":"lime","n":8,"ts":1}`)
	}
	if strings.Contains(query, "items") {
		j.put("items", "3", `{"id":3,"k":"fig"}`)
	}
}

// column returns the sorted values of a result whose only column is the text x.
func (j job) column(isAppendOnly bool) (values []string) {
	if isAppendOnly {
		values = j.appended()
	} else {
		values = slices.Collect(maps.Values(j.latest()))
	}
	for i, row := range values {
		values[i] = strings.TrimSuffix(strings.TrimPrefix(row, `{"x":"`), `"}`)
	}
	slices.Sort(values)
	return values
}

func TestGoFunctionMayKeepItsArgument(t *testing.T) {
	for name, sql := range map[string]string{
		"column": view + `SELECT note(k) AS x FROM events`,
		"filter": view + `SELECT n FROM events WHERE note(k) > 0`,
		"generated": `CREATE TABLE t (k text, x int GENERATED ALWAYS AS (note(k))) WITH (topic = 't');` +
			view + `SELECT x FROM t`,
		"join condition": view + `SELECT e.n FROM events e LEFT JOIN items FOR SYSTEM_TIME AS OF proctime() i
			ON i.id = 3 + 0 * e.n AND note(e.k) > length(i.k)`,
	} {
		t.Run(name, func(t *testing.T) {
			var kept []string
			j := start(t, topology(t, sql, streamsql.Func("note", func(s string) int32 {
				kept = append(kept, s)
				return 1
			})))
			j.sendReferenceRows(sql)
			if name == "generated" {
				for _, fruit := range fruits {
					j.put("t", "", `{"k":"`+fruit+`"}`)
				}
			} else {
				j.sendFruits(0)
			}
			require.Len(t, j.appended(), len(fruits))
			require.Equal(t, fruits, slices.Compact(kept))
		})
	}
}

func TestWaitingRowsOfAnAsOfJoinSurviveACrash(t *testing.T) {
	const query = `SELECT e.k || 8 / (r.n - 7) AS x FROM events e LEFT JOIN rates FOR SYSTEM_TIME AS OF e.ts r ON r.k = e.k WHERE e.n > 3`
	j := start(t, topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', dead_letters = 'bad') AS `+query))
	j.sendReferenceRows(query)
	j.sendFruits(0)
	require.Empty(t, j.appended())
	j.CrashAndWipe()
	j.Finish()
	require.Equal(t, []string{`{"x":"lime8"}`, `{"x":null}`}, j.appended())
	letters := j.ReceivedBytes("bad")
	require.Len(t, letters, 1)
	require.Contains(t, fmt.Sprintf("%s", letters[0].Headers), `the input row is ["kiwi",`)
}
