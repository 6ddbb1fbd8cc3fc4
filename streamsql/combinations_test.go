package streamsql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

func TestEditOfFunctionsFramesClocksOrCorrelationsIsRefused(t *testing.T) {
	const readsBoth = `CREATE MATERIALIZED VIEW other AS SELECT id FROM items WHERE n IN (SELECT n FROM events);`
	for query, edits := range map[string][][2]string{
		`SELECT count(s) FROM events JOIN string_to_table(k, ',') s ON true`: {{"','", "';'"}, {"','", "',', ''"}, {"JOIN", "LEFT JOIN"}},
		`SELECT max(key) FROM items, jsonb_each_text(k::jsonb #> '{a}')`:     {{"key", "value"}, {"{a}", "{b}"}},
		`SELECT string_agg(k, ',' ORDER BY n) FROM items`:                    {{"','", "';'"}, {"BY n", "BY n DESC"}, {"BY n", "BY id"}},
		`SELECT id, n FROM items WHERE k::date > now() - INTERVAL '1 day'`:   {{">", ">="}, {"-", "+"}, {"day", "month"}, {"id, n", "id"}},
		`SELECT id FROM items i WHERE NOT EXISTS (SELECT FROM events e WHERE e.n = i.n)`: {
			{"NOT", ""}, {"i.n", "i.id"}, {"e.n", "-e.n"},
		},
		`SELECT lag(n, 1) OVER w, sum(n) OVER w FROM events WINDOW w AS (PARTITION BY k ORDER BY ts ROWS UNBOUNDED PRECEDING)`: {
			{"1", "2"}, {"ROWS", "RANGE"}, {"UNBOUNDED", "3"}, {"BY k", "BY k, n"}, {"BY ts", "BY ts, n"}, {"sum", "max"},
		},
	} {
		for _, edit := range edits {
			t.Run(edit[0]+" to "+edit[1], func(t *testing.T) {
				j := start(t, topology(t, readsBoth+view+query))
				release := topology(t, readsBoth+view+strings.Replace(query, edit[0], edit[1], 1))
				j.putAt("events", "a", 1, 0)
				j.putAt("events", "a", 1, time.Second)
				j.put("items", "1", `{"id":1,"n":2}`)
				refusal := j.Fails(func() { j.Restore(release) }).Error()
				require.Contains(t, refusal, "CALL backfill('v', 1)")
				require.NotRegexp(t, internalName, refusal)
			})
		}
	}
}

func TestFailureBesideFunctionsFramesClocksOrCorrelationsFollowsThePolicy(t *testing.T) {
	for _, query := range []string{
		`SELECT n FROM events, string_to_table((1 / n)::text, ',')`,
		`SELECT sum(1 / n) OVER (ORDER BY ts) AS n FROM events`,
		`SELECT 1 / sum(n) OVER (ORDER BY ts) AS n FROM events`,
		`SELECT n FROM events WHERE ts + INTERVAL '1 s' / n < now()`,
		`SELECT 1 / n AS n FROM events WHERE now() > '2025-01-01 12:00:00.5'`,
		`SELECT n FROM events e WHERE EXISTS (SELECT FROM events WHERE n = 1 / e.n)`,
		`SELECT n FROM events e WHERE CASE WHEN n < 2 THEN EXISTS (SELECT FROM events WHERE n = 1 / e.n) END`,
	} {
		for _, policy := range []string{`on_error = 'fail'`, `on_error = 'skip'`, `dead_letters = 'bad'`} {
			top := topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', key = 'n', `+policy+`) AS `+query)
			j := start(t, top, streamtest.Clock(noon))
			run := func() {
				j.event("events", 0, 1000)
				j.event("events", 1, 1001)
				j.Sleep(time.Second)
				j.Finish()
			}
			if strings.Contains(policy, "fail") {
				require.ErrorContains(t, j.Fails(run), "division by zero", query)
				continue
			}
			run()
			require.Equal(t, map[string]string{"1": `{"n":1}`}, j.latest(), query)
			if strings.Contains(policy, "bad") {
				require.Len(t, j.ReceivedBytes("bad"), 1, query)
			}
		}
	}
}

func TestListBeyondItsLimitFailsTheRowsThatUseItsSubquery(t *testing.T) {
	for _, condition := range []string{"n = r.n", "n = 7"} {
		j := start(t, topology(t, viewWithDeadLetters+`SELECT k, (SELECT jsonb_agg(k ORDER BY id) FROM items WHERE `+condition+`) FROM rates r`))
		j.put("items", "1", `{"id":1,"n":7,"k":"tea"}`)
		j.put("items", "2", `{"id":2,"n":7,"k":"`+strings.Repeat("x", 256<<10)+`"}`)
		j.event("rates", 7, 1000)
		require.Empty(t, j.latest())
		require.Contains(t, fmt.Sprintf("%s", j.ReceivedBytes("bad")[0].Headers), "jsonb_agg exceeds the limit of 256 KiB")
		j.put("items", "2", "")
		require.Equal(t, map[string]string{"a": `{"k":"a","jsonb_agg":["tea"]}`}, j.latest())
	}
}

func TestRemovedFieldLeavesTheRowsOfTheOthers(t *testing.T) {
	j := start(t, topology(t, view+`SELECT id, key FROM items, jsonb_each(k::jsonb)`), streamtest.Partitions(3))
	j.put("items", "1", `{"id":1,"k":{"a":1,"b":2}}`)
	j.put("items", "1", `{"id":1,"k":{"b":2}}`)
	require.Equal(t, map[string]string{`[1,"b"]`: `{"id":1,"key":"b"}`}, j.latest())
}
