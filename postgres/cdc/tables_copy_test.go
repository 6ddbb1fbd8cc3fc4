package cdc

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

func TestInterruptedCopyContinuesAfterItsLastKey(t *testing.T) {
	p := captureTables(t, simpleTable, "INSERT INTO t SELECT 10 * g, 0 FROM generate_series(1, 6) g", publishT)
	p.source.batchRecords = 3
	p.untilRecords(3)
	require.Equal(t, []string{`t snapshot 10 {"id":10,"n":0}`, `t snapshot 20 {"id":20,"n":0}`, `t snapshot 30 {"id":30,"n":0}`}, p.take())
	p.crash()
	p.exec("DELETE FROM t WHERE id IN (10, 60)", "UPDATE t SET n = 1 WHERE id = 30", "UPDATE t SET n = 1 WHERE id = 40",
		"INSERT INTO t VALUES (5, 1), (100, 1)", "UPDATE t SET id = 70 WHERE id = 20", "UPDATE t SET id = 25 WHERE id = 50")
	p.expect(`t delete 10`, `t update 30 {"id":30,"n":1}`, `t insert 5 {"id":5,"n":1}`, `t delete 20`, `t insert 25 {"id":25,"n":0}`,
		`t snapshot 40 {"id":40,"n":1}`, `t snapshot 70 {"id":70,"n":0}`, `t snapshot 100 {"id":100,"n":1}`)
}

// ALTER TABLE and TRUNCATE can make a table look empty to an older snapshot.
func TestTableThatIsRewrittenAfterTheSnapshotIsCopiedFromANewOne(t *testing.T) {
	p := captureTables(t, "CREATE TABLE first (id int PRIMARY KEY)", simpleTable, "INSERT INTO first VALUES (1)",
		"INSERT INTO t VALUES (1, 1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.source.batchRecords = 1
	p.untilRecords(1)
	p.exec("ALTER TABLE t ALTER n TYPE bigint")
	p.expect(`first snapshot 1 {"id":1}`, `t snapshot 1 {"id":1,"n":1}`)
}

// Every write increments a row's version, so a lost or repeated record shows as a wrong step. The key's order is not its byte order.
func TestCrashesDuringCopyRepeatAndLoseNothing(t *testing.T) {
	const seed, keys = 35, 150
	random := rand.New(rand.NewPCG(seed, 0))
	p := captureTables(t, "CREATE SCHEMA extensions", "CREATE EXTENSION citext SCHEMA extensions",
		"CREATE TABLE t (a extensions.citext, b numeric, version int, PRIMARY KEY (a, b))",
		"CREATE FUNCTION a(int) RETURNS extensions.citext RETURN (ARRAY['a', 'B', 'c', 'D', 'e'])[$1 % 5 + 1]",
		fmt.Sprintf("INSERT INTO t SELECT a(g), g - 50.5, 0 FROM generate_series(0, %d, 2) g", keys), publishT)
	p.source.batchRecords = 8
	for range 25 {
		for range 12 {
			k, other := random.IntN(keys), random.IntN(keys)
			p.exec([]string{
				fmt.Sprintf("INSERT INTO t VALUES (a(%d), %[1]d - 50.5, 0) ON CONFLICT (a, b) DO UPDATE SET version = t.version + 1", k),
				fmt.Sprintf("UPDATE t SET version = version + 1 WHERE b BETWEEN %d - 55 AND %[1]d - 50", k),
				fmt.Sprintf("DELETE FROM t WHERE b = %d - 50.5", k),
				fmt.Sprintf("UPDATE t SET a = a(%d), b = %[1]d - 50.5, version = 0 WHERE b = %d - 50.5 AND NOT EXISTS "+
					"(SELECT FROM t WHERE b = %[1]d - 50.5)", other, k),
			}[random.IntN(4)])
		}
		for range 1 + random.IntN(4) {
			require.NoError(t, p.until(func() bool { return true }))
		}
		if random.IntN(3) > 0 {
			p.crash()
		}
	}
	require.NoError(t, p.catchUp())

	versions, seen := map[string]int{}, map[string]bool{}
	for _, r := range p.records {
		var row struct{ Version int }
		if r.Value != nil {
			require.NoError(t, json.Unmarshal(r.Value, &row))
		}
		key, operation := string(r.Key), string(stream.Headers(r.Headers).Get(OperationHeader))
		previous, exists := versions[key]
		require.True(t, map[string]bool{"snapshot": !seen[key], "insert": !exists && row.Version == 0, "delete": exists,
			"update": exists && row.Version == previous+1}[operation], "%s of %s: version %d after %d", operation, key, row.Version, previous)
		if versions[key], seen[key] = row.Version, true; r.Value == nil {
			delete(versions, key)
		}
	}
	var got []string
	for key, version := range versions {
		got = append(got, fmt.Sprint(key, " ", version))
	}
	require.ElementsMatch(t, p.query(`SELECT format('["%s",%s] %s', a, b, version) FROM t`), got)
}
