package streamsql_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/streamtest"
)

// storedRows counts the entries of a store.
func (j job) storedRows(store string) (n int) {
	for range j.Store[any, any](store) {
		n++
	}
	return n
}

func TestOverEmitsARowWhenTheWatermarkPassesIt(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		j := start(t, topology(t, view+`SELECT n, sum(n) OVER (PARTITION BY k ORDER BY ts) FROM events`), vary)
		j.event("events", 2, 1000)
		j.event("events", 1, 1000)
		require.Empty(t, j.appended())
		j.event("events", 4, 1001)
		j.event("events", 9, 1000)
		require.Equal(t, []string{`{"n":1,"sum":3}`, `{"n":2,"sum":3}`}, j.appended())
		require.EqualValues(t, 1, j.dropped("late"))
	})
}

func TestOverOrdersMicrosecondsAndTiesWhateverTheirArrival(t *testing.T) {
	rows := [][2]int{{9, 100}, {1, 200}, {2, 200}, {5, 301}}
	for range len(rows) {
		j := start(t, topology(t, view+`SELECT lag(n, 1, 0) OVER w, sum(n) OVER (w RANGE '100 us' PRECEDING)
			FROM events WINDOW w AS (ORDER BY ts)`))
		rows = slices.Concat(rows[1:], rows[:1])
		for _, r := range rows {
			j.put("events", "", fmt.Sprintf(`{"n":%d,"ts":"2025-01-01T00:00:00.000%dZ"}`, r[0], r[1]))
		}
		j.Finish()
		require.Equal(t, []string{`{"lag":0,"sum":9}`, `{"lag":9,"sum":12}`, `{"lag":1,"sum":12}`, `{"lag":2,"sum":5}`}, j.appended(), rows)
	}
}

// Gaps displace many rows at once or let a frame expire, and a large value supersedes a long falling run.
func TestLongFramesEqualAModelAcrossRunsAndRescales(t *testing.T) {
	const sql = view + `SELECT concat_ws(' ', sum(n) OVER t, max(n) OVER t, sum(n) OVER r, max(n) OVER r) AS x FROM events
		WINDOW w AS (PARTITION BY k ORDER BY ts), t AS (w RANGE '100 ms' PRECEDING), r AS (w ROWS 30 PRECEDING)`
	seed := tier.Seed(t)
	random, j := rand.New(rand.NewPCG(seed, 0)), start(t, topology(t, sql), streamtest.Cache(1), streamtest.CommitEvery(7))
	results := func(frame []int) string {
		sum := 0
		for _, n := range frame {
			sum += n
		}
		return fmt.Sprint(sum, slices.Max(frame))
	}
	var times, values []int
	var want []string
	for i, ms, n := 0, 1000, 0; i < 900; i, ms, n = i+1, ms+1, n-1 {
		if random.IntN(60) == 0 {
			ms += []int{50, 98, 99, 100, 150}[random.IntN(5)]
		}
		if random.IntN(25) == 0 {
			n += random.IntN(50)
		}
		times, values = append(times, ms), append(values, n)
		first, _ := slices.BinarySearch(times, ms-100)
		want = append(want, fmt.Sprintf(`{"x":"%s %s"}`, results(values[first:]), results(values[max(0, i-30):])))
		j.event("events", n, ms)
		switch i {
		case 300:
			j.Finish()
			j.CrashAndWipe()
		case 600:
			j.Restore(topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', partitions = 3) AS `+sql[len(view):]))
		}
	}
	j.Finish()
	require.Equal(t, want, j.appended(), "seed %d", seed)
}

func TestOverKeepsOnlyWhatLaterRowsNeed(t *testing.T) {
	for query, want := range map[string]int{
		`max(n) OVER w, sum(n) OVER w FROM events WINDOW w AS (ORDER BY ts RANGE '1 s' PRECEDING)`:            0,
		`lag(n) OVER w, sum(n) OVER w FROM ` + seconds + ` WINDOW w AS (PARTITION BY window_end ORDER BY ts)`: 0,
		`sum(n) OVER (ORDER BY ts RANGE CURRENT ROW) FROM events`:                                             0,
		`max(n) OVER (ORDER BY ts) FROM events`:                                                               1,
		`sum(n) OVER (ORDER BY ts ROWS 2 PRECEDING) FROM events`:                                              4,
	} {
		j := start(t, topology(t, view+`SELECT `+query))
		for i := range 20 {
			j.event("events", -i, 1000+i/2)
		}
		j.Advance(time.UnixMilli(3100))
		require.Len(t, j.appended(), 20)
		require.Equal(t, want, j.storedRows("v-over"), query)
	}
}

func TestRunningCountDeduplicatesBeforeAWindow(t *testing.T) {
	for _, mode := range []string{"eventual", "serial"} {
		j := start(t, topology(t, `SET consistency = '`+mode+`';`+view+`WITH firsts AS (SELECT * FROM (
			SELECT n, ts, count(*) OVER (PARTITION BY n ORDER BY ts ROWS UNBOUNDED PRECEDING) AS copy FROM events) e WHERE copy = 1)
			SELECT sum(n) FROM tumble(firsts, ts, INTERVAL '1 second') GROUP BY window_start EMIT ON WINDOW CLOSE`))
		for _, e := range [][2]int{{1, 1000}, {1, 1500}, {2, 1999}, {2, 1999}, {4, 2000}} {
			j.event("events", e[0], e[1])
		}
		require.Equal(t, []string{`{"sum":3}`}, j.appended())
	}
}

func TestRowWhoseResultFailsStaysInLaterFrames(t *testing.T) {
	j := start(t, topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', on_error = 'skip') AS
		SELECT sum(n * 1e308::float8) OVER w > 0 AS positive, count(*) OVER w FROM events WINDOW w AS (ORDER BY ts)`))
	for i, n := range []int{1, 1, -1} {
		j.event("events", n, 1000+i)
	}
	j.Finish()
	require.Equal(t, []string{`{"positive":true,"count":1}`, `{"positive":true,"count":3}`}, j.appended())
}
