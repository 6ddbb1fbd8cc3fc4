package streamsql_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

const twoCounts = ` FROM (SELECT count(*) AS n FROM events) a, (SELECT count(*) AS n FROM replies) b`

func TestEmptyRowIsEmittedOnce(t *testing.T) {
	for _, query := range []string{
		`SELECT count(*) AS n FROM events`, `SELECT count(DISTINCT n) AS n FROM events`, `SELECT count(*) AS n FROM items`,
		`SELECT count(*) - 1 AS n FROM (SELECT max(n) FROM events) one_row WHERE max IS NULL`,
	} {
		for _, mode := range []string{eventual, serial} {
			j := start(t, topology(t, mode+view+query), streamtest.Partitions(5))
			j.Crash()
			require.Equal(t, map[string]string{"[]": `{"n":0}`}, j.latest(), query)
			j.CrashAndWipe()
			j.Restore(topology(t, mode+view+query), streamtest.Partitions(3))
			require.Empty(t, j.appended(), query)
		}
	}
}

func TestEmptyRowLeavesTheTimesOfResults(t *testing.T) {
	j := start(t, topology(t, view+`SELECT count(*) FROM events`))
	require.Len(t, j.appended(), 1)
	j.event("events", 1, 1000)
	require.EqualValues(t, 1000, j.ReceivedBytes("out")[0].Time.UnixMilli())
}

func TestEmptyRowNeverStopsAJob(t *testing.T) {
	ratio := streamsql.Func("ratio", func(a, b int64) int64 { return a / b })
	// The rows after an event, and then after a reply.
	for query, want := range map[string][2]string{
		`a.n - b.n AS r` + twoCounts:                                            {`{"r":1}`, `{"r":0}`},
		`b.n / a.n AS r` + twoCounts:                                            {`{"r":0}`, `{"r":1}`},
		`a.n / b.n AS r` + twoCounts:                                            {``, `{"r":1}`},
		`a.n AS r` + twoCounts + ` WHERE a.n % b.n = 0`:                         {``, `{"r":1}`},
		`2 / nullif(a.n + b.n, 0) AS r` + twoCounts:                             {`{"r":2}`, `{"r":1}`},
		`CASE WHEN b.n > 0 THEN a.n / b.n END AS r` + twoCounts:                 {`{"r":null}`, `{"r":1}`},
		`CASE WHEN b.n = 0 THEN 7 ELSE a.n / b.n END AS r` + twoCounts:          {`{"r":7}`, `{"r":1}`},
		`sqrt(b.n - a.n) AS r` + twoCounts:                                      {``, `{"r":0}`},
		`substr(a.n::text, 1, b.n::int - 1) AS r` + twoCounts:                   {``, `{"r":""}`},
		`ratio(a.n, b.n) AS r` + twoCounts:                                      {``, `{"r":1}`},
		`ratio(a.n, nullif(b.n, 0)) AS r` + twoCounts:                           {`{"r":null}`, `{"r":1}`},
		`1 / max(b.n) AS r` + twoCounts:                                         {`{"r":null}`, `{"r":1}`},
		`count(n) / count(*) AS r FROM replies`:                                 {``, `{"r":1}`},
		`sum(n) / count(*) AS r FROM replies`:                                   {`{"r":null}`, `{"r":1}`},
		`count(*) AS r FROM events WHERE 5 NOT IN (SELECT max(n) FROM replies)`: {`{"r":1}`, `{"r":1}`},
	} {
		j := start(t, topology(t, view+"SELECT "+query, ratio), streamtest.Partitions(2))
		for i, topic := range []string{"events", "replies"} {
			if topic == "replies" || !strings.HasSuffix(query, "FROM replies") {
				j.event(topic, 1, 1000)
			}
			require.Equal(t, want[i], j.latest()["[]"], query)
		}
	}
}

func TestDivisorThatWouldWithholdAResultIsRefused(t *testing.T) {
	_, err := streamsql.New("job.sql", tables+view+`SELECT 2 / (a.n + b.n) AS r`+twoCounts)
	require.ErrorContains(t, err, "write that divisor as nullif(divisor, 0)")
}

func TestNullifAddsTheEmptyRowToADeployedView(t *testing.T) {
	j := start(t, topology(t, view+`SELECT a.n / b.n AS r`+twoCounts))
	j.event("events", 1, 1000)
	j.Restore(topology(t, view+`SELECT a.n / nullif(b.n, 0) AS r`+twoCounts))
	require.Equal(t, map[string]string{"[]": `{"r":null}`}, j.latest())
}
