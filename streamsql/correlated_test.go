package streamsql_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCorrelatedAggregateKeepsTheKeyAndHasItsEmptyValue(t *testing.T) {
	j := start(t, topology(t, view+`SELECT k, (SELECT count(*) + 1 FROM items WHERE k = r.k) AS x FROM rates r`))
	j.event("rates", 0, 1000)
	require.Equal(t, map[string]string{"a": `{"k":"a","x":1}`}, j.latest())
	j.put("items", "1", `{"id":1,"k":"a"}`)
	require.Equal(t, map[string]string{"a": `{"k":"a","x":2}`}, j.latest())
	j.put("items", "1", `{"id":1,"k":"b"}`)
	require.Equal(t, map[string]string{"a": `{"k":"a","x":1}`}, j.latest())
}

func TestCorrelatedValueFailsOnlyTheRowsThatUseIt(t *testing.T) {
	j := start(t, topology(t, view+`SELECT k FROM rates r WHERE n < (SELECT 1 / sum(n) FROM items WHERE k = r.k)`))
	j.put("items", "1", `{"id":1,"k":"a","n":0}`)
	require.Empty(t, j.latest())
	require.ErrorContains(t, j.Fails(func() { j.event("rates", 0, 1000) }), "division by zero")
}

func TestExistsOfAppendOnlyRowsEmitsEachOnce(t *testing.T) {
	j := start(t, topology(t, view+`SELECT n FROM events e WHERE EXISTS (SELECT FROM replies WHERE n = e.n)`))
	j.event("events", 1, 1000)
	j.event("events", 2, 1000)
	j.event("replies", 2, 1000)
	j.event("replies", 2, 1001)
	require.Equal(t, []string{`{"n":2}`}, j.appended())
}
