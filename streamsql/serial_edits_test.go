package streamsql_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/releasecheck"
)

const windowSums = view + `SELECT sum(n) FROM ` + seconds + ` GROUP BY window_start EMIT ON WINDOW CLOSE;`

// connecting returns a view that puts the views of events and of another table into one task.
func connecting(table string) string {
	return `CREATE MATERIALIZED VIEW c WITH (topic = 'c') AS SELECT n FROM events UNION ALL SELECT n FROM ` + table + `;`
}

func TestConnectingTablesClosesNoWindowEarly(t *testing.T) {
	for _, table := range []string{"sales", "replies"} {
		first := serial + salesTable + windowSums + `CREATE MATERIALIZED VIEW a AS SELECT count(DISTINCT n) FROM ` + table + `;`
		j := start(t, topology(t, first))
		j.event(table, 1, 600_000)
		j.event("events", 1, 1000)
		j.Restore(topology(t, first+connecting(table)))
		j.event("events", 20, 1001)
		j.event("events", 300, 9000)
		require.Equal(t, []string{`{"sum":21}`}, j.appended(), table)
	}
}

func TestConnectingTablesReopensNoWindow(t *testing.T) {
	for name, query := range closingQueries {
		first := serial + view + query + ` EMIT ON WINDOW CLOSE; CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM replies;`
		j := start(t, topology(t, first))
		j.event("replies", 1, 1)
		j.event("events", 1, 1000)
		j.event("events", 2, 9000)
		require.Equal(t, []string{`{"n":1}`}, j.appended(), name)
		j.Restore(topology(t, first+connecting("replies")))
		j.event("events", 30, 1001)
		j.CrashAndWipe()
		j.event("events", 4, 20_000)
		j.event("replies", 1, 20_000)
		require.Equal(t, []string{`{"n":2}`}, j.appended(), name)
	}
}

func TestSerialTableGainsAColumnOnceDrained(t *testing.T) {
	stored, release := inventoryOf(t, serial+deployed), serial+strings.Replace(deployed, "(k text, n int)", "(note text, k text, n int)", 1)
	verdict, text := compare(t, stored, release)
	require.Equal(t, releasecheck.StopFirst, verdict, text)
	require.Contains(t, text, "must be drained")

	p, tasks := planOf(t, release)
	c := releasecheck.Compare(p, tasks, stored, releasecheck.Facts{Unprocessed: map[string]bool{"shop-sales-serial-repartition": true}})
	require.Contains(t, strings.Join(c.Problems, ""), `start the previous version, and run "streamrun deploy"`)
}

func TestRedriveNeedsConsentAfterOtherColumns(t *testing.T) {
	const topic, first = "shop-sales-serial-repartition", serial + salesTable + view + `SELECT 1 / n FROM sales`
	p, _ := planOf(t, first)
	site := p.FailureSite(topic, len(p.Nodes)-1)
	fixed, _ := planOf(t, strings.Replace(first, "1 / n", "1 / nullif(n, 0)", 1))
	require.Empty(t, fixed.RouteTo(topic, site, nil).Doubt)
	shifted, _ := planOf(t, strings.Replace(first, "(k text, n int)", "(n int, k text)", 1))
	require.Contains(t, shifted.RouteTo(topic, site, nil).Doubt, "misread")
}

func TestChangeOfConsistencyAsksForNewNamesFirst(t *testing.T) {
	for _, query := range []string{windowSums, view + `SELECT r.n FROM events e JOIN rates FOR SYSTEM_TIME AS OF e.ts r USING (k);`} {
		for before, after := range map[string]string{"": serial, serial: ""} {
			stored := inventoryOf(t, before+query)
			_, refusal := compare(t, stored, after+query)
			require.Contains(t, refusal, "first give another name and an empty topic to view v,")
			release := after + strings.Replace(query, "v WITH (topic = 'out')", "w WITH (topic = 'new')", 1) + `CALL backfill('w', 1);`
			_, refusal = compare(t, stored, release)
			verdict, text := compare(t, stored, release+printedCalls.FindString(refusal))
			require.Equal(t, releasecheck.NeedsBackfill, verdict, refusal+text)
		}
	}
}

func TestSerialJobNeedsExactlyOnce(t *testing.T) {
	p, _ := planOf(t, serial+windowSums)
	require.ErrorContains(t, p.CheckAtLeastOnce(), "consistency = 'serial'")
}

func TestNewJoinWithATimedTableNeedsNewNamesOnlyForWindows(t *testing.T) {
	const added = `CREATE MATERIALIZED VIEW c AS SELECT count(*) FROM v JOIN rates ON n = sum; CALL backfill('v', 1);`
	for first, want := range map[string]string{
		windowSums: "give it another name and an empty topic", view + `SELECT sum(DISTINCT n) FROM events;`: "Verdict: needs backfill",
	} {
		_, text := compare(t, inventoryOf(t, serial+first), serial+first+added)
		require.Contains(t, text, want)
	}
}

func TestRestoreGivesANewTableNoWatermarkFromKafkaTimestamps(t *testing.T) {
	const first = serial + salesTable + `CREATE MATERIALIZED VIEW a AS SELECT count(*) FROM sales;`
	j := start(t, topology(t, first))
	j.put("sales", "", `{"n":1}`)
	j.Restore(topology(t, first+windowSums+connecting("sales")))
	j.event("events", 1, 1000)
	j.event("events", 20, 9000)
	require.Equal(t, []string{`{"sum":1}`}, j.appended())
}

// Metrics have the generated names as labels, so the filters that keep a database's transactions whole must not renumber other operators.
func TestTransactionFiltersKeepTheNamesOfOperators(t *testing.T) {
	p, _ := planOf(t, serial+`CREATE TABLE t (k text PRIMARY KEY) WITH (topic = 't', database = 'shop', table = 't');`+view+`SELECT k FROM t`)
	var names []string
	for _, n := range p.Nodes {
		names = append(names, n.Name)
	}
	require.Equal(t, "t t-rows changes-2 map-3 on-error-4 filter-4 t-serial t-serial filter-6 flat-map-7 on-error-8 try-map-9 on-error-10 "+
		"select-key-11 on-error-12 v-keys flat-map-14 on-error-15 try-map-16 delete-when-17 map-18 v updates-20 out", strings.Join(names, " "))
}
