package streamsql_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

// putAt sends a row whose time is some distance from noon.
func (j job) putAt(topic, key string, n int, after time.Duration) {
	j.put(topic, key, fmt.Sprintf(`{"k":%q,"n":%d,"ts":%q}`, key, n, noon.Add(after).Format(time.RFC3339Nano)))
}

func (j job) requireSum(t *testing.T, sum any) {
	t.Helper()
	require.Equal(t, map[string]string{"[]": fmt.Sprintf(`{"sum":%v}`, sum)}, j.latest())
}

func TestNowAdmitsAndRetractsRowsAndThenForgetsThem(t *testing.T) {
	for _, table := range []string{"events", "rates"} {
		query := `SELECT sum(n) FROM ` + table + ` WHERE ts BETWEEN now() - INTERVAL '1 second' AND now()`
		j := start(t, topology(t, eventual+view+query), streamtest.Clock(noon), streamtest.Partitions(2))
		j.putAt(table, "expired", 1, -time.Second-time.Microsecond)
		j.putAt(table, "last", 2, -time.Second)
		j.putAt(table, "first", 4, 0)
		j.putAt(table, "future", 8, time.Second+time.Microsecond)
		j.requireSum(t, 6)
		j.CrashAndWipe()
		j.Sleep(time.Second)
		j.requireSum(t, 4)
		j.Restore(topology(t, eventual+`CREATE MATERIALIZED VIEW v WITH (topic = 'out', partitions = 3) AS `+query))
		j.Sleep(500 * time.Millisecond)
		j.requireSum(t, 8)
		j.Sleep(time.Second)
		j.requireSum(t, "null")
		require.Zero(t, j.storedRows("v-now"))
	}
}

func TestUpdateThatExtendsARowWritesNoTombstone(t *testing.T) {
	j := start(t, topology(t, view+`SELECT k, n FROM rates WHERE ts > now()`),
		streamtest.Clock(noon), streamtest.Partitions(3), streamtest.Workers(3))
	for n := range 8 {
		j.putAt("rates", "a", n, time.Duration(n+2)*time.Second)
		j.Sleep(time.Second)
		require.Equal(t, []string{fmt.Sprintf(`{"k":"a","n":%d}`, n)}, j.appended())
	}
	j.Sleep(time.Second)
	require.Equal(t, []string{""}, j.appended())
}

func TestNowStoresNoRowWhoseResultIsSettled(t *testing.T) {
	j := start(t, topology(t, view+`SELECT sum(n) FROM items WHERE k::timestamptz > now() + INTERVAL '1 year'`))
	for i, k := range []string{`"infinity"`, `"-infinity"`, `null`, `"2020-01-01"`} {
		j.put("items", fmt.Sprint(i), fmt.Sprintf(`{"id":%d,"k":%s,"n":%d}`, i, k, 1<<i))
	}
	j.requireSum(t, 1)
	require.Zero(t, j.storedRows("v-now"))
	for i := range 4 {
		j.put("items", fmt.Sprint(i), "")
	}
	j.requireSum(t, "null")
}

func TestManyCopiesOfARowExpireInSeveralCalls(t *testing.T) {
	j := start(t, topology(t, view+`SELECT sum(n) FROM events WHERE ts > now()`), streamtest.Clock(noon), streamtest.CommitEvery(1000))
	for range 1500 {
		j.putAt("events", "a", 1, time.Second)
	}
	j.Sleep(time.Second)
	j.requireSum(t, 500)
	j.Sleep(time.Millisecond)
	j.requireSum(t, "null")
}
