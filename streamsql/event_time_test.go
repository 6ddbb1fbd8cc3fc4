package streamsql_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

// The generated tests compare results at the end of the input. These check when they appear, and which rows are late.

func (j job) event(topic string, n, ms int) {
	j.put(topic, "a", fmt.Sprintf(`{"k":"a","n":%d,"ts":%d}`, n, ms))
}

const seconds = `tumble(events, ts, INTERVAL '1 second')`

// closingQueries give the largest n of each second, through different operators.
var closingQueries = map[string]string{
	"window":   `SELECT max(n) AS n FROM ` + seconds + ` GROUP BY window_start`,
	"distinct": `SELECT max(n) AS n FROM ` + seconds + ` GROUP BY window_end HAVING count(DISTINCT n) > 0`,
	"top":      `SELECT DISTINCT ON (window_start) n FROM ` + seconds + ` ORDER BY window_start, n DESC`,
	"top of final results": `SELECT DISTINCT ON (window_end) n FROM (SELECT n, window_end, count(*) FROM ` + seconds +
		` GROUP BY n, window_end) c ORDER BY window_end, n DESC`,
	"cascade": `WITH tenths AS (SELECT window_start, max(n) AS n FROM tumble(events, ts, INTERVAL '100 ms') GROUP BY window_start)
		SELECT max(n) AS n FROM tumble(tenths, window_start, INTERVAL '1 second') GROUP BY window_start`,
	"window join": `WITH c AS (SELECT n, window_start AS w FROM ` + seconds + ` GROUP BY n, w)
		SELECT n FROM c JOIN (SELECT w, max(n) AS n FROM c GROUP BY w) m USING (w, n)`,
}

func TestWindowClosesAtItsEndAndDropsLaterRows(t *testing.T) {
	for name, query := range closingQueries {
		t.Run(name, func(t *testing.T) {
			streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
				j := start(t, topology(t, view+query+` EMIT ON WINDOW CLOSE`), vary)
				j.event("events", 1, 1000)
				j.event("events", 2, 1999)
				require.Empty(t, j.appended())
				j.event("events", 3, 2000)
				j.event("events", 9, 1999)
				require.Equal(t, []string{`{"n":2}`}, j.appended())
				require.EqualValues(t, 1, j.dropped("late"))
			})
		})
	}
}

func TestRowIsLateByTheWatermarkOfItsOwnPartition(t *testing.T) {
	for name, query := range closingQueries {
		t.Run(name, func(t *testing.T) {
			j := start(t, topology(t, view+query+` EMIT ON WINDOW CLOSE`), streamtest.Partitions(2))
			j.event("events", 1, 1000)
			j.event("events", 3, 2000)
			j.event("events", 9, 1999) // the empty partition still holds its window open
			j.Finish()
			require.ElementsMatch(t, []string{`{"n":1}`, `{"n":3}`}, j.appended())
		})
	}
}

func TestUpdatingWindowKeepsItsLastRowWhenItCloses(t *testing.T) {
	for _, count := range []string{"count(n)", "count(DISTINCT n)"} {
		j := start(t, topology(t, view+`SELECT window_start AS w, `+count+` FROM `+seconds+` GROUP BY w`))
		j.event("events", 1, 1000)
		require.Len(t, j.latest(), 1)
		j.event("events", 2, 1001)
		j.Advance(time.UnixMilli(2000))
		j.event("events", 3, 1002)
		require.Equal(t, map[string]string{"1970-01-01T00:00:01Z": `{"w":"1970-01-01T00:00:01Z","count":2}`}, j.latest())
	}
}

func TestIntervalJoinEmitsAnUnmatchedRowAfterItsBound(t *testing.T) {
	j := start(t, topology(t, view+`SELECT e.n, r.n AS reply FROM events e
		LEFT JOIN replies r ON e.n = r.n AND r.ts >= e.ts AND r.ts - e.ts <= INTERVAL '1' SECOND`))
	j.event("events", 1, 1000)
	j.event("events", 2, 1000)
	j.Advance(time.UnixMilli(2000))
	j.event("replies", 1, 2000)
	require.Equal(t, []string{`{"n":1,"reply":1}`}, j.appended())
	j.Advance(time.UnixMilli(2001))
	require.Equal(t, []string{`{"n":2,"reply":null}`}, j.appended())
}

func TestAsOfJoinOrdersVersionsByTheirOwnTime(t *testing.T) {
	j := start(t, topology(t, `CREATE TABLE prices (k text PRIMARY KEY, n int, ts timestamptz, WATERMARK FOR ts AS ts - INTERVAL '1 minute')
		WITH (topic = 'prices');`+view+`SELECT p.n FROM events e LEFT JOIN prices FOR SYSTEM_TIME AS OF e.ts p USING (k)`))
	for _, ms := range []int{999, 1000, 2500, 3000} {
		j.event("events", 0, ms)
	}
	for _, n := range []int{1, 3, 2} {
		j.event("prices", n%2, n*1000) // the second repeats the value of the first
	}
	j.Finish()
	require.Equal(t, []string{`{"n":null}`, `{"n":1}`, `{"n":0}`, `{"n":1}`}, j.appended())
}

func TestAsOfJoinFindsARowThatWasLastChangedLongAgo(t *testing.T) {
	j := start(t, topology(t, view+`SELECT r.n FROM events e JOIN rates FOR SYSTEM_TIME AS OF e.ts r USING (k)`))
	j.put("rates", "b", `{"k":"b","n":0,"ts":"2024-01-01"}`)
	for _, year := range []int{2020, 2021, 2018, 2019} {
		j.put("rates", "a", fmt.Sprintf(`{"k":"a","n":%d,"ts":"%[1]d-01-01"}`, year))
	}
	j.put("events", "", `{"k":"a","ts":"2024-01-01"}`)
	j.Finish()
	require.Equal(t, []string{`{"n":2021}`}, j.appended())
	require.EqualValues(t, 2, j.dropped("late"))
}
