package cdc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func keyless(o *Options) { o.Keyless = []string{"public.t"} }

func TestTableWithoutAKeyIsAnAppendOnlyStream(t *testing.T) {
	p := captureTables(t, "CREATE TABLE log (line text)", "INSERT INTO log VALUES ('a'), ('a')", "CREATE PUBLICATION pub FOR ALL TABLES",
		"CREATE TABLE other (id int PRIMARY KEY)")
	p.expectProblem("add public.log to Options.Keyless")
	p.compacted["log"] = true
	p.with(func(o *Options) { o.Keyless = []string{"public.log"} }).expectProblem("cleanup.policy=delete")
	p.compacted["log"] = false
	p.untilRecords(2)
	require.Nil(t, p.records[0].Key)
	p.exec("INSERT INTO log VALUES ('b')")
	p.expect(`log snapshot  {"line":"a"}`, `log snapshot  {"line":"a"}`, `log insert  {"line":"b"}`)

	p.exec("ALTER TABLE log REPLICA IDENTITY FULL; DELETE FROM log WHERE line = 'a'", "VACUUM FULL log", "INSERT INTO log VALUES ('c')")
	p.expect(`log insert  {"line":"c"}`)
	p.exec("TRUNCATE log")
	p.expect()
	require.Contains(t, p.logs.String(), notAppendOnly)

	p.exec("INSERT INTO log VALUES ('d'); ALTER TABLE log ADD PRIMARY KEY (line)")
	p.expectProblem("has changed from () to (line)")
	p.topics["public.log"], p.records = "keyed", nil
	p.expect(`keyed snapshot d {"line":"d"}`)
}

// Deleted rows leave room in the first pages and in the last ones, so new rows land before and after the cursor.
func TestInterruptedCopyOfATableWithoutAKeyHasEachRowOnce(t *testing.T) {
	for name, tables := range map[string]string{
		"plain": "CREATE TABLE t (n int)",
		"partitioned": "CREATE TABLE t (n int) PARTITION BY HASH (n); CREATE TABLE odd PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1);" +
			"CREATE TABLE even PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
	} {
		t.Run(name, func(t *testing.T) {
			p := captureTables(t, tables, "CREATE INDEX ON t (n DESC); INSERT INTO t SELECT generate_series(1, 1200); DELETE FROM t WHERE n % 2 = 0",
				"VACUUM t", "CREATE PUBLICATION pub FOR TABLE t WHERE (n > 0) WITH (publish_via_partition_root)").
				with(func(o *Options) { o.Keyless = []string{"public.t"} })
			p.source.batchRecords = 40
			require.NoError(t, p.step())
			feed := p.source.session.feed.(*tablesFeed)
			require.NoError(t, feed.renewSnapshot(t.Context()))
			p.exec("INSERT INTO t VALUES (5000)") // after the snapshot, and before its first row
			for len(feed.snapshot.queue[0].missed) == 0 {
				require.NoError(t, feed.readLog(t.Context(), 0, 0))
			}
			for i := 1; len(p.records) < 600; i++ {
				open := p.begin(fmt.Sprintf("INSERT INTO t VALUES (%d)", 10_000+i))
				require.NoError(t, p.until(func() bool { return true }))
				require.NoError(t, open.Commit(t.Context()))
				p.exec(fmt.Sprintf("INSERT INTO t VALUES (%d), (%[1]d)", 20_000+i))
				if p.untilRecords(len(p.records) + 1); i%3 == 0 {
					p.crash()
				}
			}
			require.NoError(t, p.catchUp())
			var got []string
			for _, r := range p.records {
				got = append(got, string(r.Value))
			}
			require.Equal(t, p.query(`SELECT format('{"n":%s}', n) COLLATE "C" FROM t ORDER BY 1`), slices.Sorted(slices.Values(got)))
			require.Contains(t, p.logs.String(), "resuming the copy")
		})
	}
}

func TestRewriteDuringTheCopyOfATableWithoutAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t AS SELECT generate_series(1, 3) n", "CREATE PUBLICATION pub FOR TABLE t").
		with(func(o *Options) { o.Keyless = []string{"public.t"} })
	p.source.batchRecords = 1
	p.untilRecords(1)
	p.crash()
	p.exec("VACUUM FULL t")
	p.expectStop("was rewritten", "map the table to a new topic")
	p.topics["public.t"], p.records = "again", nil
	p.expect(`again snapshot  {"n":1}`, `again snapshot  {"n":2}`, `again snapshot  {"n":3}`)
}

func TestUpdatePreventsResumingACopyWithoutAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int, seen bool)", "ALTER TABLE t REPLICA IDENTITY FULL",
		"INSERT INTO t SELECT generate_series(1, 100), false", "CREATE PUBLICATION pub FOR TABLE t").with(keyless)
	p.source.batchRecords = 10
	p.untilRecords(10)
	p.crash()
	p.exec("UPDATE t SET seen = true WHERE n > 50")
	p.expectStop("was updated during a copy", "map the table to a new topic")
	require.Len(t, p.take(), 10)
	mapToNewTopic(p)
	require.NoError(t, p.catchUp())
	require.Len(t, p.take(), 100)
}

// The copy must keep its snapshot, because it could not be resumed after the UPDATE.
func TestMigrationOfAnotherTableDuringTheCopyOfATableWithoutAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE other (id int PRIMARY KEY)", "CREATE TABLE t (n int, seen bool)",
		"ALTER TABLE t REPLICA IDENTITY FULL",
		"INSERT INTO t SELECT generate_series(1, 5000), false", "CREATE PUBLICATION pub FOR TABLE other, t").with(keyless)
	p.source.batchRecords, p.source.interval = 10, defaultInterval
	p.untilRecords(10)
	p.exec("UPDATE t SET seen = true WHERE n > 4990", "ALTER TABLE other ADD n int; INSERT INTO other VALUES (1)")
	require.NoError(t, p.catchUp())
	require.Equal(t, 5001, len(p.take()))
}

func TestNewPartitionDuringTheCopyOfATableWithoutAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int) PARTITION BY RANGE (n)", "CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (1000)",
		"INSERT INTO t SELECT generate_series(1, 100)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other WITH (publish_via_partition_root)").with(keyless)
	p.source.batchRecords = 10
	p.untilRecords(10)
	p.exec("CREATE TABLE t2 (LIKE t); ALTER TABLE t ATTACH PARTITION t2 FOR VALUES FROM (1000) TO (2000)")
	p.source.session.feed.(*tablesFeed).inspectSoon()
	require.NoError(t, p.catchUp())
	require.Empty(t, p.problems)
	require.Equal(t, 100, len(p.take()))
}

func TestCopyWithoutAKeyWithColumnPrivileges(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (secret int, n int)", "INSERT INTO t VALUES (4242, 0)", "CREATE PUBLICATION pub FOR TABLE t").
		with(keyless).with(excluding("public.t.secret"))
	role := p.connectAsReader()
	p.exec("GRANT SELECT (n) ON t TO " + role)
	p.expectStop("also needs SELECT (tableoid, ctid, xmin)")
	p.exec("GRANT SELECT (tableoid, ctid, xmin) ON t TO " + role)
	p.expect(`t snapshot  {"n":0}`)
}

func TestTableWithoutAKeyThatReturnsNeedsANewTopic(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other").with(keyless)
	p.expect(`t snapshot  {"n":1}`)
	p.exec("ALTER PUBLICATION pub DROP TABLE t")
	p.expect()
	p.exec("ALTER PUBLICATION pub ADD TABLE t")
	p.expectProblem("topic t may differ")
	mapToNewTopic(p)
	p.expect(`new snapshot  {"n":1}`)
}

func TestPartitionWithoutAKeyThatReturnsNeedsANewTopic(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)",
		"CREATE TABLE t2 PARTITION OF t DEFAULT; INSERT INTO t VALUES (1)", publishT).with(keyless)
	p.expect(`t snapshot  {"n":1}`)
	p.exec("ALTER TABLE t DETACH PARTITION t1", "DROP TABLE t2")
	p.expect()
	require.Len(t, p.source.session.pos.Departed, 1)
	p.crash()
	p.exec("ALTER TABLE t ATTACH PARTITION t1 DEFAULT")
	p.expectProblem("would repeat its rows")
	mapToNewTopic(p)
	p.expect(`new snapshot  {"n":1}`)
}

func TestOnlyRowsFromBeforeItsReturnSuspendATableWithoutAKey(t *testing.T) {
	const (
		plain       = "CREATE TABLE t (n int)"
		partitioned = plain + " PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t DEFAULT"
		unpublish   = "ALTER PUBLICATION pub DROP TABLE t"
		publish     = "ALTER PUBLICATION pub ADD TABLE t"
		detach      = "ALTER TABLE t DETACH PARTITION t1"
		attach      = "ALTER TABLE t ATTACH PARTITION t1 DEFAULT"
	)
	for name, c := range map[string]struct {
		table, leave string
		then         []string
		repeats      bool
	}{
		"truncated partition":  {partitioned, detach, []string{"TRUNCATE t1", attach}, false},
		"emptied partition":    {partitioned, detach, []string{"DELETE FROM t1", attach}, false},
		"truncated table":      {plain, unpublish, []string{"TRUNCATE t", publish}, false},
		"unchanged parent":     {partitioned, unpublish, []string{publish}, true},
		"updated while away":   {partitioned, detach, []string{"UPDATE t1 SET n = n", attach}, true},
		"rewritten afterwards": {partitioned, detach, []string{attach, "ALTER TABLE t ADD r float DEFAULT random()"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := captureTables(t, c.table, "CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION pub FOR TABLE t, other",
				"INSERT INTO t VALUES (1)").with(keyless)
			p.expect(`t snapshot  {"n":1}`)
			p.exec(c.leave)
			p.expect()
			p.crash()
			p.exec(append(c.then, "INSERT INTO t VALUES (2)")...)
			if c.repeats {
				p.expectProblem("would repeat its rows")
				require.Empty(t, p.take())
				return
			}
			require.NoError(t, p.catchUp())
			require.Equal(t, []string{`t snapshot  {"n":2}`}, p.take())
			require.False(t, slices.ContainsFunc(p.problems, isHeldBack))
		})
	}
}

// The catalog has no trace of this return, and the row is newer than every change of the catalog.
func TestTableWithoutAKeyThatIsMappedBackToItsTopicIsSuspended(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int)", "CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION pub FOR TABLE t, other",
		"INSERT INTO t VALUES (1)").with(keyless)
	p.expect(`t snapshot  {"n":1}`)
	p.crash()
	p.topics["public.t"] = "new"
	p.expect(`new snapshot  {"n":1}`)
	p.crash()
	p.topics["public.t"] = "t"
	p.expectProblem("would repeat its rows")
}
