package streamsql_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

var (
	position     = regexp.MustCompile(` at job\.sql:\d+:\d+`)
	internalName = regexp.MustCompile(`#|top\.[A-Z]|\w-(group|window|join|top|union|keys|rows|serial)\b|\bstore \w`)
	printedCalls = regexp.MustCompile(`(CALL \w+\([^()]*\); ?)+`)
)

func planOf(t *testing.T, sql string) (_ *graph.Plan, tasks []int32) {
	p, err := hooks.PlanOf(topology(t, sql), "")
	require.NoError(t, err)
	return p, slices.Repeat([]int32{1}, len(p.Subs))
}

func inventoryOf(t *testing.T, sql string) *inventory.Inventory {
	p, tasks := planOf(t, sql)
	return inventory.New(p, tasks, nil)
}

// compare returns what "streamrun plan" prints for a release, if all stores and internal topics hold data.
func compare(t *testing.T, stored *inventory.Inventory, sql string) (releasecheck.Verdict, string) {
	p, tasks := planOf(t, sql)
	c := releasecheck.Compare(p, tasks, stored, releasecheck.Facts{})
	var text strings.Builder
	c.WriteText(&text)
	require.NotRegexp(t, internalName, text.String())
	return c.Verdict, text.String()
}

func TestPrintedCallsAreAcceptedBetweenAnyTwoReleases(t *testing.T) {
	edit := func(old, new string) string { return strings.ReplaceAll(deployed, old, new) }
	releases := []string{
		deployed, serial + deployed, edit("n * 2", "n * 3"), edit("LIMIT 3", "LIMIT 4"), edit(" JOIN ", " LEFT JOIN "),
		edit("total, sold FROM", "total FROM"), edit("n int)", "n bigint)"), edit("'out'", "'out', key = 'id, sold'"),
		edit("LIMIT 3", "LIMIT 5") + `CALL backfill('best-top', 3); CALL backfill('v', 2);`,
		deployed + `CREATE MATERIALIZED VIEW a AS SELECT sum(total) FROM v JOIN rates ON n = id;`,
		deployed + `CREATE MATERIALIZED VIEW a AS SELECT max(n) FROM (SELECT n FROM items UNION ALL SELECT n FROM sales) u;`,
		salesTable + view + `SELECT k, count(*) FROM sales GROUP BY k;`,
		salesTable + view + `SELECT * FROM sales;`,
	}
	for _, before := range releases {
		recorded, released := inventoryOf(t, before), inventoryOf(t, before)
		released.Statements = nil
		for _, stored := range []*inventory.Inventory{recorded, released} {
			for _, after := range releases {
				verdict, refusal := compare(t, stored, after)
				if verdict != releasecheck.Refused {
					continue
				}
				calls := printedCalls.FindAllString(refusal, -1)
				require.Len(t, calls, 1, refusal)
				verdict, text := compare(t, stored, after+calls[0])
				require.NotEqual(t, releasecheck.Refused, verdict, "%s\n%s\n%s\n%s", before, after, refusal, text)
			}
		}
	}
}

func TestRefusalRecognizesARename(t *testing.T) {
	stored, release := inventoryOf(t, deployed), strings.ReplaceAll(deployed, "totals", "sums")
	_, refusal := compare(t, stored, release)
	verdict, text := compare(t, stored, release+printedCalls.FindString(refusal))
	require.Equal(t, releasecheck.Rolling, verdict, refusal)
	require.Regexp(t, `sums +view +renamed .* stored as totals\n`, text)
}

func TestRefusalOffersNoBackfillOfALookup(t *testing.T) {
	const query = view + `SELECT sum(r.n) FROM events JOIN rates FOR SYSTEM_TIME AS OF proctime() r USING (k)`
	_, refusal := compare(t, inventoryOf(t, query), strings.Replace(query, "sum", "max", 1))
	require.NotContains(t, refusal, "CALL backfill")
	require.Contains(t, refusal, "to start empty")
}

func TestOtherWindowsNeedANewTopic(t *testing.T) {
	const query = view + `SELECT window_start, count(*) FROM tumble(events, ts, INTERVAL '1 hour') GROUP BY 1;`
	stored, release := inventoryOf(t, query), strings.Replace(query, "1 hour", "2 hours", 1)
	_, refusal := compare(t, stored, release)
	require.Contains(t, refusal, "write to an empty topic instead of out")
	verdict, _ := compare(t, stored, strings.Replace(release, "'out'", "'new'", 1)+printedCalls.FindString(refusal))
	require.Equal(t, releasecheck.NeedsBackfill, verdict)
}

func TestOtherColumnsNeedABackfill(t *testing.T) {
	stored := inventoryOf(t, deployed)
	verdict, _ := compare(t, stored, strings.Replace(deployed, "total, sold FROM", "sold, total FROM", 1))
	require.Equal(t, releasecheck.Rolling, verdict)
	for _, columns := range []string{"total, sold AS n", "total, sold + 1 AS sold", "total, sold::text"} {
		release := strings.Replace(deployed, "total, sold FROM", columns+" FROM", 1)
		verdict, text := compare(t, stored, release)
		require.Equal(t, releasecheck.Refused, verdict)
		verdict, _ = compare(t, stored, release+printedCalls.FindString(text))
		require.Equal(t, releasecheck.NeedsBackfill, verdict)
	}
}

func TestDigestsOfAnotherVersionRefuseNoUnchangedFile(t *testing.T) {
	stored := inventoryOf(t, deployed)
	for name, definition := range stored.Statements {
		definition.Filters, definition.Columns = "other", map[string]string{"names": "other"}
		stored.Statements[name] = definition
	}
	verdict, text := compare(t, stored, deployed)
	require.Equal(t, releasecheck.Rolling, verdict, text)
}

func TestOtherColumnsOfClosedWindowsNeedANewTopic(t *testing.T) {
	const query = view + `SELECT window_start, count(*) AS n FROM tumble(events, ts, INTERVAL '1 hour') GROUP BY 1;`
	stored, release := inventoryOf(t, query), strings.Replace(query, "AS n", "AS total", 1)
	_, refusal := compare(t, stored, release)
	require.Contains(t, refusal, "give the view a new topic")
	verdict, text := compare(t, stored, strings.Replace(release, "'out'", "'new'", 1))
	require.Equal(t, releasecheck.Rolling, verdict, text)
	_, text = compare(t, stored, release+`CALL backfill('v', 1, '2026-03-01')`)
	require.NotContains(t, text, "new topic")
}

func TestOtherFiltersOfClosedWindowsNeedANewTopic(t *testing.T) {
	const hours = `SELECT window_start, count(*) AS n FROM tumble(events, ts, INTERVAL '1 hour') WHERE n > 1 GROUP BY 1`
	for query, isRefused := range map[string]bool{
		view + hours: true,
		`CREATE VIEW hours AS ` + hours + `;` + view + `SELECT * FROM hours`: true,
		view + hours + ` EMIT ON WINDOW CLOSE`:                               false,
	} {
		stored, release := inventoryOf(t, query), strings.Replace(query, "n > 1", "n > 2", 1)
		if isRefused {
			_, refusal := compare(t, stored, release)
			require.Contains(t, refusal, "give the view a new topic")
			release = strings.Replace(release, "'out'", "'new'", 1)
		}
		verdict, text := compare(t, stored, release)
		require.Equal(t, releasecheck.Rolling, verdict, text)
	}
}

func TestNewTopicOfAViewNeedsItsRows(t *testing.T) {
	stored, release := inventoryOf(t, deployed), strings.Replace(deployed, "'out'", "'new'", 1)
	verdict, refusal := compare(t, stored, release)
	require.Equal(t, releasecheck.Refused, verdict)
	verdict, text := compare(t, stored, release+printedCalls.FindString(refusal))
	require.Equal(t, releasecheck.NeedsBackfill, verdict, text)
}

func TestNewViewMayBeginNow(t *testing.T) {
	const added = deployed + `CREATE MATERIALIZED VIEW a AS SELECT sum(s.n) FROM sales s `
	for release, want := range map[string]releasecheck.Verdict{
		added + `;`: releasecheck.Refused,
		added + `; CALL backfill('a', 1, '2026-03-01')`:                   releasecheck.NeedsBackfill,
		added + `JOIN rates FOR SYSTEM_TIME AS OF proctime() r USING (k)`: releasecheck.StopFirst,
	} {
		verdict, text := compare(t, inventoryOf(t, deployed), release)
		require.Equal(t, want, verdict, text)
	}
}

func TestDroppingAViewInUseKeepsItsState(t *testing.T) {
	verdict, text := compare(t, inventoryOf(t, deployed), deployed+`CALL dropped('v')`)
	require.Equal(t, releasecheck.Rolling, verdict)
	require.Contains(t, text, "CALL dropped('v') has no effect")
}

func TestQueryWarnings(t *testing.T) {
	const noKey, noRow = "this join of view v has no key", "this aggregate of view v has no row"
	for query, want := range map[string]string{
		`count(*) FROM events, items`:                                            noKey,
		`count(*) FROM events e, items i WHERE e.k = i.k OR e.n = i.n`:           noKey,
		`count(*) FROM events e, items i, rates r WHERE e.k = r.k AND i.n = r.n`: noKey,
		`count(*) FROM events e, rates r, items i WHERE e.k = r.k AND i.n = r.n`: "",
		`id FROM items WHERE n > (SELECT avg(n) FROM items)`:                     "",
		`id, (SELECT n FROM rates ORDER BY n LIMIT 1) FROM items`:                "",
		`id FROM items WHERE EXISTS (SELECT 1 FROM rates)`:                       "",
		`count(*)` + twoCounts + `, items`:                                       "",
		`a.n / b.n` + twoCounts:                                                  noRow,
		`2 / nullif(a.n + b.n, 0)` + twoCounts:                                   "",
		`count(n) / count(*) FROM events`:                                        "",
	} {
		p, _ := planOf(t, view+"SELECT "+query)
		if want == "" {
			require.Empty(t, p.SQL.Warnings(), query)
		} else {
			require.Regexp(t, `^job.sql:2:\d+: `+want, strings.Join(p.SQL.Warnings(), "\n"), query)
		}
	}
}
