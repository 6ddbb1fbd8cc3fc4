package streamsql_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

const viewWithDeadLetters = `CREATE MATERIALIZED VIEW v WITH (topic = 'out', dead_letters = 'bad') AS `

func TestElementsFollowTheirUpdatingRow(t *testing.T) {
	j := start(t, topology(t, viewWithDeadLetters+`SELECT id, i, e FROM items, jsonb_array_elements(k::jsonb) WITH ORDINALITY x (e, i)`))
	j.put("items", "1", `{"id":1,"k":[7,8,9]}`)
	require.Len(t, j.latest(), 3)
	j.put("items", "1", `{"id":1,"k":[7,9]}`)
	require.Equal(t, map[string]string{"[1,1]": `{"id":1,"i":1,"e":7}`, "[1,2]": `{"id":1,"i":2,"e":9}`}, j.latest())
	for array, message := range map[string]string{
		`{}`: "cannot extract elements from a JSON object", "[" + strings.Repeat("0,", 100_000) + "0]": "limit of 100000 rows",
	} {
		j.put("items", "1", `{"id":1,"k":`+array+`}`)
		require.Empty(t, j.latest())
		j.put("items", "1", `{"id":1,"k":[5]}`)
		require.Equal(t, map[string]string{"[1,1]": `{"id":1,"i":1,"e":5}`}, j.latest())
		letters := j.ReceivedBytes("bad")
		require.Len(t, letters, 1)
		require.Contains(t, fmt.Sprintf("%s", letters[0].Headers), message)
	}
}

func TestFunctionAfterACommaIsGuardedAndJoined(t *testing.T) {
	j := start(t, topology(t, view+`SELECT i.k, sum((line->>'n')::int) FROM events e, jsonb_array_elements(e.k::jsonb) line
		JOIN items i ON i.id = (line->>'id')::int WHERE jsonb_typeof(e.k::jsonb) = 'array' GROUP BY i.k`))
	j.put("items", "1", `{"id":1,"k":"tea"}`)
	j.put("events", "", `{"k":{},"ts":1}`)
	j.put("events", "", `{"k":[{"id":1,"n":2},{"id":2,"n":9},{"id":1,"n":3}],"ts":1}`)
	require.Equal(t, map[string]string{"tea": `{"k":"tea","sum":5}`}, j.latest())
}

func TestOrderedAggregateReturnsFromBeyondItsLimit(t *testing.T) {
	for call, want := range map[string]string{
		`string_agg(k, ',' ORDER BY n DESC)`: "b,a,a", `string_agg(DISTINCT k, ',' ORDER BY k)`: "a,b",
	} {
		j := start(t, topology(t, viewWithDeadLetters+`SELECT `+call+` AS x FROM items`))
		for id, k := range []string{"a", "c", strings.Repeat("x", 256<<10), "a", "b"} {
			j.put("items", strconv.Itoa(id), fmt.Sprintf(`{"id":%d,"k":%q,"n":%d}`, id, k, k[0]))
		}
		require.Empty(t, j.latest())
		require.Contains(t, fmt.Sprintf("%s", j.ReceivedBytes("bad")[0].Headers), "string_agg exceeds the limit of 256 KiB")
		j.CrashAndWipe()
		j.put("items", "1", "")
		j.put("items", "2", "")
		require.Equal(t, map[string]string{"[]": `{"x":"` + want + `"}`}, j.latest())
	}
}

func TestOrderedAggregateStopsGrowingAtItsLimit(t *testing.T) {
	j := start(t, topology(t, viewWithDeadLetters+`SELECT n, jsonb_agg(k ORDER BY ts) FROM events GROUP BY n`),
		streamtest.MaxMessageBytes(300<<10))
	for range 10 {
		j.put("events", "", `{"n":1,"ts":1,"k":"`+strings.Repeat("x", 100<<10)+`"}`)
	}
	j.put("events", "", `{"n":2,"ts":1}`)
	require.Len(t, j.latest(), 1)
	require.Equal(t, `{"n":2,"jsonb_agg":[null]}`, j.latest()["2"])
}

func TestFuncHidesABuiltinThatIsNotReserved(t *testing.T) {
	for _, name := range []string{"exp", "power", "to_jsonb", "stddev", "string_agg", "bool_or", "jsonb_each"} {
		query := fmt.Sprintf(`SELECT %s(n) AS x, %[1]s(max(%[1]s(n))) AS y, max(n ^ 2) AS z FROM events GROUP BY 1`, name)
		j := start(t, topology(t, view+query, streamsql.Func(name, func(n int32) int32 { return n + 1 })))
		j.put("events", "", `{"n":3,"ts":1}`)
		require.Equal(t, map[string]string{"4": `{"x":4,"y":5,"z":9}`}, j.latest(), name)
	}
}
