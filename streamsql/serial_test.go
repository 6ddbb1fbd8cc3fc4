package streamsql_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

const serial = `SET consistency = 'serial';`

func TestSerialWindowsIgnoreATableWithoutAWatermark(t *testing.T) {
	const query = serial + `CREATE VIEW sums AS SELECT window_start, k, sum(n) FROM ` + seconds + ` GROUP BY 1, 2 EMIT ON WINDOW CLOSE;` +
		view + `SELECT sum(sum) AS n, count(id) AS items FROM sums LEFT JOIN items ON id = sum`
	j := start(t, topology(t, query))
	j.event("events", 1, 1000)
	j.event("events", 20, 600_000)
	require.Equal(t, `{"n":1,"items":0}`, j.latest()["[]"], "the empty table does not hold the window open")
	j.put("items", "1", `{"id":1}`)
	j.Crash()
	j.event("events", 300, 600_001)
	j.event("events", 4000, 1_200_000)
	require.Equal(t, `{"n":321,"items":1}`, j.latest()["[]"], "and its Kafka timestamps close none")
}

func TestChangeOfConsistencyIsRefused(t *testing.T) {
	for before, after := range map[string]string{serial: `SET consistency = 'eventual';`, "": serial} {
		j := start(t, topology(t, before+deployed))
		j.put("sales", "", `{"k":"a","n":1}`)
		require.ErrorContains(t, j.Fails(func() { j.Restore(topology(t, after+deployed)) }), "serial")
	}
}

func TestSerialJobKeepsItsStateThroughEditsAndARescale(t *testing.T) {
	j := start(t, topology(t, serial+deployed), streamtest.Partitions(2))
	j.put("items", "1", `{"id":1,"k":"a","n":1}`)
	j.put("sales", "", `{"k":"a","n":1}`)
	edit := strings.NewReplacer("(k text, n int)", "(note text, n int, k text)", "TABLE sales", "TABLE sold", "FROM sales", "FROM sold")
	j.Restore(topology(t, serial+edit.Replace(deployed)+`CALL renamed('sales', 'sold')`), streamtest.Partitions(5))
	j.put("sales", "", `{"k":"a","n":2}`)
	require.Equal(t, map[string]string{"1": `{"id":1,"total":6,"sold":2}`}, j.latest())
}

func TestSerialMistakesAreRejected(t *testing.T) {
	for sql, want := range map[string]string{
		`CREATE MATERIALIZED VIEW v WITH (partitions = 2) AS SELECT count(*) FROM events;` + serial: "job.sql:2:26: with consistency = 'serial'",

		serial + serial:              "job.sql:2:28: consistency is already set in line 2",
		`SET consistency = 'strict'`: "'serial' or 'eventual'",
	} {
		_, err := streamsql.New("job.sql", tables+sql)
		require.ErrorContains(t, err, want)
	}
}
