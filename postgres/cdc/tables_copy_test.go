package cdc

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/postgres/internal/pgtest"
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
	p := captureTables(t, "CREATE TABLE first (id int PRIMARY KEY)", simpleTable,
		"INSERT INTO first SELECT generate_series(1, 10)", "INSERT INTO t VALUES (1, 1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.source.batchRecords = 1
	p.untilRecords(1)
	p.source.session.inspectAt = time.Now().Add(deadline) // the copy is first to meet the new file
	p.exec("ALTER TABLE t ALTER n TYPE bigint")
	p.untilRecords(11)
	require.Equal(t, `t snapshot 1 {"id":1,"n":1}`, p.take()[10])
	p.expect()
}

//weir:race
func TestOtherTablesFlowDuringACopy(t *testing.T) {
	p := captureTables(t, simpleTable, "CREATE TABLE small (id int PRIMARY KEY)", "CREATE TABLE large (id int PRIMARY KEY, n int)",
		"INSERT INTO small VALUES (1)", "INSERT INTO large SELECT 10 * g, 0 FROM generate_series(1, 100) g", publishT)
	p.expect()
	p.source.session.batch.limit, p.source.batchRecords = 2, 2
	p.exec("ALTER PUBLICATION pub ADD TABLE small, large")
	p.untilRecords(4)
	require.Equal(t, []string{`small snapshot 1 {"id":1}`, `large snapshot 10 {"id":10,"n":0}`}, p.take()[:2])
	p.exec("BEGIN; LOCK small NOWAIT; COMMIT")

	snapshot := p.source.session.feed.(*tablesFeed).snapshot
	p.exec("INSERT INTO t VALUES (1, 1); UPDATE large SET n = 1 WHERE id IN (10, 1000); DELETE FROM large WHERE id = 990; " +
		"INSERT INTO large VALUES (995, 1)")
	require.NoError(t, p.until(func() bool { return slices.ContainsFunc(p.records, func(r *kgo.Record) bool { return r.Topic == "t" }) }))
	require.Same(t, snapshot, p.source.session.feed.(*tablesFeed).snapshot, "the copy had to end or to start again")
	require.NoError(t, p.catchUp())
	lines := p.take()
	require.ElementsMatch(t, []string{`t insert 1 {"id":1,"n":1}`, `large update 10 {"id":10,"n":1}`, `large snapshot 995 {"id":995,"n":1}`,
		`large snapshot 1000 {"id":1000,"n":1}`}, slices.DeleteFunc(lines, func(line string) bool {
		return strings.HasSuffix(line, `0,"n":0}`) && !strings.Contains(line, " 990 ") && !strings.Contains(line, " 1000 ")
	}))
}

func TestCopyWaitsOnlyForTheWritersOfItsTable(t *testing.T) {
	p := captureTables(t, simpleTable, "CREATE TABLE late (id int PRIMARY KEY)", "CREATE TABLE calm (id int PRIMARY KEY)",
		"INSERT INTO calm VALUES (1)", publishT)
	elsewhere := newPipeline(t, pgtest.SharedLogical(t))
	p.expect()
	elsewhere.begin("CREATE TABLE other ()")
	writer := p.begin("INSERT INTO late VALUES (1)") // the log will not have this row
	p.exec("ALTER PUBLICATION pub ADD TABLE late, calm", "INSERT INTO t VALUES (1, 1)")
	require.NoError(t, p.until(func() bool { return len(p.problems) > 0 && len(p.records) == 2 }))
	require.ErrorContains(t, p.problems[0], "public.late waits for transaction")
	require.Equal(t, []string{`t insert 1 {"id":1,"n":1}`, `calm snapshot 1 {"id":1}`}, p.take())
	require.NoError(t, writer.Commit(t.Context()))
	p.expect(`late snapshot 1 {"id":1}`)
}

// A commit that waits for a synchronous standby is in the log, but no snapshot sees it.
func TestCopyWaitsForACommitThatIsNotVisibleYet(t *testing.T) {
	server := pgtest.Start(t, append(pgtest.Logical, "synchronous_standby_names=absent", "synchronous_commit=local")...)
	p := captureTablesOn(t, server, simpleTable, publishT)
	p.missing["t"] = true
	p.expectProblem("create the topic")
	committed := make(chan error)
	go func() {
		_, err := p.pool.Exec(t.Context(), "SET LOCAL synchronous_commit = on; INSERT INTO t VALUES (1, 1)")
		committed <- err
	}()
	const waiting = " FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
	p.await("SELECT count(*) = 1" + waiting)
	p.expectProblem("create the topic")
	p.missing["t"] = false
	require.NoError(t, p.until(func() bool {
		return len(p.problems) > 0 && strings.Contains(p.problems[0].Error(), "waits for transaction")
	}))
	p.exec("SELECT pg_cancel_backend(pid)" + waiting)
	require.NoError(t, <-committed)
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
}

func TestTimeoutsOfTheRoleAndTheServerDoNotApply(t *testing.T) {
	p := captureTablesOn(t, pgtest.Start(t, pgtest.Logical...), simpleTable,
		"INSERT INTO t SELECT g, 0 FROM generate_series(1, 9) g", publishT)
	role := p.connectAsReader()
	p.exec("GRANT SELECT ON t TO "+role, "ALTER ROLE "+role+" SET lock_timeout = 1")
	if p.isAtLeast(postgres18) {
		p.exec("ALTER ROLE "+role+" SET transaction_timeout = '1s'", "ALTER SYSTEM SET idle_replication_slot_timeout = '1s'",
			"SELECT pg_reload_conf()")
	}
	writer, created := p.begin("CREATE TABLE other ()"), make(chan error)
	p.source.batchRecords = 1
	go func() { created <- p.step() }()
	p.await("SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND waitstart < now() - interval '1.2 s')")
	require.NoError(t, writer.Commit(t.Context()))
	require.NoError(t, <-created)

	p.untilRecords(1)
	p.await("SELECT now() > $1::text::timestamptz + interval '1.2 s'", p.query("SELECT now()::text")[0])
	p.exec("CHECKPOINT") // invalidates idle slots
	for len(p.records) < 9 {
		require.NoError(t, p.step())
	}
	p.take()
	p.exec("INSERT INTO t VALUES (10, 0)")
	p.expect(`t insert 10 {"id":10,"n":0}`)
}

// Every write increments a row's version, so a lost or repeated record shows as a wrong step. The key's order is not its byte order.
//
//weir:race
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

//weir:race
func TestCopyReleasesItsTableWhileKafkaIsUnavailable(t *testing.T) {
	const rows = 100_000 // more than the socket's buffers hold
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, u uuid)", "CREATE PUBLICATION pub FOR TABLE t",
		fmt.Sprintf("INSERT INTO t SELECT generate_series(1, %d), gen_random_uuid()", rows))
	p.source.copyStall = 100 * time.Millisecond
	p.untilRecords(1)
	p.exec("SET LOCAL lock_timeout = '1min'; LOCK t")
	require.NoError(t, p.catchUp())
	require.Len(t, p.records, rows)
}
