package streamsql_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamtest"
)

// The table grows and shrinks repeatedly, so that rows spill from a join's value to its map and back, and vacancies of a top N are
// filled. Unlike in the generated tests, the result is compared after every change.
func TestManyRowsOfOneKeyEqualAModel(t *testing.T) {
	const ranked = `SELECT * FROM (SELECT id, %s AS x FROM items) r WHERE x <= 4`
	const joined = `SELECT a.id, count(b.n) + 1 AS x FROM items a LEFT JOIN items b ON b.n < a.n GROUP BY a.id`
	// A model gets the number of rows with a lower n, and of those with the same n and a lower ID. It returns x, or 0 for no row.
	for query, model := range map[string]func(lower, tiedBefore int) int{
		fmt.Sprintf(ranked, "rank() OVER (ORDER BY n)"):                     func(lower, _ int) int { return min(lower+1, 5) % 5 },
		fmt.Sprintf(ranked, "row_number() OVER (ORDER BY n, id)"):           func(lower, tied int) int { return min(lower+tied+1, 5) % 5 },
		`SELECT id, 1 AS x FROM items WHERE n = (SELECT min(n) FROM items)`: func(lower, _ int) int { return 1 - min(lower, 1) },
		joined: func(lower, _ int) int { return lower + 1 },
	} {
		seed := tier.Seed(t)
		random, rows := rand.New(rand.NewPCG(seed, 0)), map[int]int{}
		j := start(t, topology(t, `CREATE MATERIALIZED VIEW v WITH (topic = 'out', key = 'id') AS `+query),
			streamtest.Partitions(2), streamtest.CrashEvery(97))
		for step := range 400 {
			id := random.IntN(20)
			if shrinking := step/100%2 == 1; shrinking || random.IntN(5) == 0 {
				delete(rows, id)
				j.put("items", strconv.Itoa(id), "")
			} else {
				rows[id] = random.IntN(15)
				j.put("items", strconv.Itoa(id), fmt.Sprintf(`{"id":%d,"n":%d}`, id, rows[id]))
			}
			want := map[string]string{}
			sorted := slices.SortedFunc(maps.Keys(rows), func(a, b int) int { return cmp.Or(rows[a]-rows[b], a-b) })
			for i, id := range sorted {
				lower := slices.IndexFunc(sorted, func(other int) bool { return rows[other] == rows[id] })
				if x := model(lower, i-lower); x > 0 {
					want[strconv.Itoa(id)] = fmt.Sprintf(`{"id":%d,"x":%d}`, id, x)
				}
			}
			require.Equal(t, want, j.latest(), "%s, seed %d, step %d", query, seed, step)
		}
	}
}

func TestTiesAreNotStoredInOneRecord(t *testing.T) {
	j := start(t, topology(t, view+`SELECT count(DISTINCT id) FROM (SELECT id FROM items ORDER BY n FETCH FIRST ROW WITH TIES) r`),
		streamtest.MaxMessageBytes(1000))
	for id := range 500 {
		j.put("items", strconv.Itoa(id), fmt.Sprintf(`{"id":%d,"n":1}`, id))
	}
	j.put("items", "0", `{"id":0,"n":0}`)
	require.Equal(t, map[string]string{"[]": `{"count":1}`}, j.latest())
	j.put("items", "0", "")
	require.Equal(t, map[string]string{"[]": `{"count":499}`}, j.latest())
}

// The join's condition counts the pairs that are made, and the aggregate's argument those that have left the join.
func TestChangeWithManyPartnersIsEmittedInPieces(t *testing.T) {
	const partners = 500
	var made, ahead int
	pairs := streamsql.Func("pairs", func(_, _ int64) bool { made++; return true })
	leaves := streamsql.Func("leaves", func(n int64) int64 { ahead, made = max(ahead, made), 0; return n })
	for _, kind := range []string{"INNER", "LEFT", "RIGHT", "FULL"} {
		j := start(t, topology(t, view+`SELECT count(*), sum(leaves(coalesce(r.n, 0))) FROM items i `+kind+
			` JOIN rates r ON r.k = i.k AND pairs(i.n, r.n)`, pairs, leaves))
		for id := range partners {
			j.put("items", strconv.Itoa(id), fmt.Sprintf(`{"id":%d,"k":"a","n":%d}`, id, max(id, 100))) // some are equal in the join
		}
		for n := 1; n <= 2; n++ {
			j.put("rates", "a", fmt.Sprintf(`{"k":"a","n":%d,"ts":%d}`, n, noon.UnixMilli()))
			require.Equal(t, map[string]string{"[]": fmt.Sprintf(`{"count":%d,"sum":%d}`, partners, n*partners)}, j.latest(), kind)
		}
		require.Positive(t, ahead, kind)
		require.Less(t, ahead, partners/5, kind)
	}
}
