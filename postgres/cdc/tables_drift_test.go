package cdc

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	twoPartitions = `CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (100);`
	threeRows = ";INSERT INTO t VALUES (1, 1), (2, 2), (11, 11);"
	toRoot    = "ALTER PUBLICATION pub SET (publish_via_partition_root = true)"
	toLeaves  = "ALTER PUBLICATION pub SET (publish_via_partition_root = false)"

	unlistT  = "ALTER PUBLICATION pub DROP TABLE t;"
	listT    = "ALTER PUBLICATION pub ADD TABLE t"
	convertN = "ALTER TABLE t ALTER n TYPE int USING n + 1"

	plainT  = simpleTable + threeRows + publishT
	leavesT = twoPartitions + threeRows + publishT
	rootT   = leavesT + ";" + toRoot
)

// captured returns a pipeline that has copied its tables, and is stopped.
func captured(t *testing.T, setup string, options ...func(*Options)) *pipeline {
	p := captureTables(t, setup)
	for _, change := range options {
		p.with(change)
	}
	require.NoError(t, p.catchUp())
	p.crash()
	return p
}

// acceptDrift adds the entry that a problem advises.
func (p *pipeline) acceptDrift(problem error) {
	entry := regexp.MustCompile(`\S+@\S+`).FindString(problem.Error())
	p.with(func(o *Options) { o.AcceptDrift = append(o.AcceptDrift, entry) })
}

// compactedRows catches up, and returns the latest value of each key in the topic of table t.
func (p *pipeline) compactedRows() []string {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	require.Empty(p.t, p.problems)
	rows := map[string]string{}
	for _, r := range p.records {
		switch {
		case r.Topic != p.topicOf("public.t"):
		case r.Value == nil:
			delete(rows, string(r.Key))
		default:
			rows[string(r.Key)] = string(r.Value)
		}
	}
	return slices.Collect(maps.Values(rows))
}

const rowsOfT = "SELECT to_json(t)::text FROM t"

func (p *pipeline) expectEqual() {
	p.t.Helper()
	require.ElementsMatch(p.t, p.query(rowsOfT), p.compactedRows())
}

func TestPossibleDriftIsRepaired(t *testing.T) {
	const remove = "DELETE FROM t1 WHERE id = 1"
	unlogged := []string{"ALTER TABLE t1 SET UNLOGGED", remove, "ALTER TABLE t1 SET LOGGED"}
	detached := []string{"ALTER TABLE t DETACH PARTITION t1", remove, "ALTER TABLE t ATTACH PARTITION t1 DEFAULT"}
	for name, c := range map[string]struct {
		setup, cause string
		statements   []string
	}{
		"replaced key": {plainT, "was replaced", []string{"ALTER TABLE t ADD k int", "UPDATE t SET k = id + 1",
			"ALTER TABLE t DROP id; ALTER TABLE t RENAME k TO id; ALTER TABLE t ADD PRIMARY KEY (id)"}},
		"converted key":  {plainT, "was rewritten", []string{"ALTER TABLE t ALTER id TYPE int USING id + 1"}},
		"widened key":    {plainT, "was rewritten", []string{"ALTER TABLE t ALTER id TYPE bigint USING id + 1"}},
		"replaced table": {plainT, "was dropped", []string{"DROP TABLE t", simpleTable, "ALTER PUBLICATION pub ADD TABLE t"}},
		"row filter":     {plainT, "published again", []string{"ALTER PUBLICATION pub SET TABLE t WHERE (id > 1)", "DELETE FROM t WHERE id = 1"}},
		"unpublished":    {leavesT, "for a while", []string{"ALTER PUBLICATION pub DROP TABLE t", remove, "ALTER PUBLICATION pub ADD TABLE t"}},

		"other key type":      {plainT, "was rewritten", []string{"UPDATE t SET n = 0", "ALTER TABLE t ALTER id TYPE numeric(9, 1)"}},
		"reloaded":            {plainT, "was truncated", []string{"TRUNCATE t; INSERT INTO t VALUES (2, 0), (3, 0)"}},
		"away, then asked":    {plainT, "for a while", []string{unlistT, "DELETE FROM t WHERE id = 1", listT, unlistT + listT}},
		"away, then migrated": {plainT, "for a while", []string{unlistT, "DELETE FROM t WHERE id = 1", convertN + ";" + listT}},
		"unpublished briefly": {leavesT, "for a while", []string{unlistT + remove + ";" + listT}},

		"to root":              {leavesT, "publish_via", []string{toRoot, remove}},
		"to leaves":            {rootT, "publish_via", []string{toLeaves, remove}},
		"to root and back":     {leavesT, "publish_via", []string{toRoot, remove, toLeaves}},
		"to leaves and back":   {rootT, "publish_via", []string{toLeaves, remove, toRoot}},
		"dropped":              {leavesT, "was dropped", []string{"DROP TABLE t1"}},
		"dropped via root":     {rootT, "was dropped", []string{"DROP TABLE t1"}},
		"unlogged":             {leavesT, "was unlogged", unlogged},
		"unlogged via root":    {rootT, "was unlogged", unlogged},
		"unlogged and emptied": {leavesT, "was unlogged", []string{unlogged[0], "DELETE FROM t1", unlogged[2]}},
		"unlogged and changed": {leavesT, "was unlogged", append(unlogged, "UPDATE t SET n = 0", "ALTER TABLE t ADD extra int DEFAULT 1")},
		"unlogged, reindexed":  {leavesT, "was unlogged", append(unlogged, "GRANT SELECT ON t1 TO PUBLIC", "REINDEX TABLE t1")},
		"truncated, reindexed": {rootT, "truncated", []string{"TRUNCATE t1", "REINDEX TABLE t1"}},
		"detached":             {leavesT, "was detached", detached},
		"detached via root":    {rootT, "was detached", detached},
		"truncated via root":   {rootT, "was truncated", []string{"TRUNCATE t1"}},
		"short-lived via root": {rootT, "was dropped",
			[]string{"CREATE TABLE t3 PARTITION OF t DEFAULT", "INSERT INTO t VALUES (100)", "DROP TABLE t3"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := captured(t, c.setup)
			p.exec(c.statements...)
			p.expectEqual()
			require.Regexp(t, "may have rows that its table has lost.*"+c.cause, p.logs.String())
			p.exec("INSERT INTO t (id, n) VALUES (50, 50)")
			p.expectEqual()
			require.NotContains(t, string(p.position), "drifts")
			startOver(p)
		})
	}
}

func TestTopicThatKeepsRowsByChoiceContinues(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		for _, choose := range []remedyAction{
			func(p *pipeline) { p.source.options.AcceptDrift = []string{"t"} }, running("ALTER PUBLICATION pub SET (publish = 'insert')"),
		} {
			p := captured(t, setup)
			choose(p)
			p.take()
			p.exec("DROP TABLE t1", "INSERT INTO t VALUES (12, 12)")
			p.expect(`t insert 12 {"id":12,"n":12}`)
			startOver(p)
		}
	}
}

func TestRepeatedRequestsForACopyDoNotSuspend(t *testing.T) {
	p := captured(t, plainT+"; CREATE TABLE b (id int PRIMARY KEY); ALTER PUBLICATION pub ADD TABLE b")
	const both = "ALTER PUBLICATION pub DROP TABLE b, t; ALTER PUBLICATION pub ADD TABLE b, t"
	for _, request := range []string{unlistT + listT, both, both, unlistT + listT} {
		p.take()
		p.exec(request)
		p.expectEqual()
		require.Empty(t, deletedKeys(p.records))
		p.crash()
	}
	startOver(p)
}

func TestMigrationsThatACopyRepairs(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		p := captured(t, setup)
		for _, migration := range []string{
			"ALTER TABLE t ADD d int DEFAULT 7", "ALTER TABLE t RENAME d TO e", "ALTER TABLE t ALTER e TYPE int USING e + id",
			"ALTER TABLE t DROP e", "ALTER TABLE t RENAME n TO m; UPDATE t SET m = 0; ALTER TABLE t RENAME m TO n", "VACUUM FULL t", convertN,
			"ALTER TABLE t ADD f int DEFAULT 1; ALTER TABLE t ALTER f SET DEFAULT 2; CLUSTER t1 USING t1_pkey; CLUSTER t2 USING t2_pkey",
			"CREATE TABLE t3 (LIKE t); INSERT INTO t3 VALUES (100, 0); ALTER TABLE t ATTACH PARTITION t3 DEFAULT",
		} {
			p.exec(migration)
			p.expectEqual()
		}
	}
}

// A migration tool runs all statements of a release between two inspections.
func TestMigrationsOfSeveralStatementsDoNotSuspend(t *testing.T) {
	const (
		allTables = simpleTable + threeRows + "CREATE PUBLICATION pub FOR ALL TABLES"
		widen     = "ALTER TABLE t ALTER n TYPE bigint;"
		addToken  = "ALTER TABLE t ADD token uuid DEFAULT gen_random_uuid();"
	)
	for name, c := range map[string][]string{ // the setup, and then transactions
		"two rewrites":          {allTables, widen + addToken},
		"two migrations":        {leavesT, widen, addToken},
		"via root":              {rootT, widen},
		"compacted afterwards":  {allTables, widen, "VACUUM FULL t"},
		"granted and analyzed":  {allTables, widen, "GRANT SELECT ON t TO PUBLIC", "VACUUM ANALYZE", "REINDEX TABLE t"},
		"retried":               {allTables, "BEGIN;" + widen + "ROLLBACK", widen},
		"longer column list":    {plainT + " (id, n)", "ALTER TABLE t ADD d int; ALTER PUBLICATION pub SET TABLE t (id, n, d)"},
		"column in a list":      {plainT + " (id, n)", unlistT + widen + listT + " (id, n)"},
		"converted, then asked": {plainT, convertN + ";" + unlistT + listT},
		"two requests":          {plainT, unlistT + listT, unlistT + listT},
		"narrowed publication":  {allTables, "DROP PUBLICATION pub;" + publishT},
	} {
		t.Run(name, func(t *testing.T) {
			p := captureTables(t, c[0])
			p.exec("GRANT SELECT ON ALL TABLES IN SCHEMA public TO " + p.connectAsReader())
			require.NoError(t, p.catchUp())
			p.crash()
			p.exec(c[1:]...)
			p.expectEqual()
			startOver(p)
		})
	}
}

func TestMigrationsThatNeedNoCopy(t *testing.T) {
	p := captured(t, rootT+"; ALTER TABLE t ADD s varchar(5)")
	p.take()
	p.exec("ALTER TABLE t ALTER s TYPE varchar(9), ADD extra int", "CREATE TABLE t3 PARTITION OF t FOR VALUES FROM (100) TO (200)",
		"CREATE TABLE t4 (LIKE t); ALTER TABLE t ATTACH PARTITION t4 DEFAULT", "INSERT INTO t VALUES (100, 0)")
	p.expect(`t insert 100 {"id":100,"n":0,"s":null,"extra":null}`)
}

func TestUnloggedPartition(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		p := captured(t, setup+"; CREATE TABLE b (id int PRIMARY KEY); ALTER PUBLICATION pub ADD TABLE b")
		p.exec("CREATE UNLOGGED TABLE t3 PARTITION OF t FOR VALUES FROM (100) TO (200)", "INSERT INTO t VALUES (100, 0)")
		p.runAdvice(p.expectWarning("public.t3 is unlogged"))
		p.expectEqual()

		p.exec("CREATE UNLOGGED TABLE t4 PARTITION OF t DEFAULT")
		p.expectWarning("public.t4 is unlogged", "detach it", "add t to Options.AcceptDrift")
		p.exec("ALTER TABLE t DETACH PARTITION t4")
		p.expectEqual()

		p.exec("ALTER TABLE t3 SET UNLOGGED", "DELETE FROM t3")
		require.NoError(t, p.catchUp())
		require.NotContains(t, p.problems[len(p.problems)-1].Error(), "new topic", "it would have the same drift")
		p.runAdvice(p.problems[len(p.problems)-1])
		p.expectEqual()

		p.exec("ALTER TABLE t ATTACH PARTITION t4 DEFAULT")
		p.with(func(o *Options) { o.AcceptDrift = []string{"t"} }).expectWorking()
	}
}

func TestForeignPartition(t *testing.T) {
	for _, route := range []string{toLeaves, toRoot} {
		p := captured(t, `CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);
			CREATE TABLE b (id int PRIMARY KEY); CREATE PUBLICATION pub FOR TABLE t, b;
			CREATE FOREIGN DATA WRAPPER stub; CREATE SERVER archive FOREIGN DATA WRAPPER stub;`+route, keyless)
		p.exec("CREATE FOREIGN TABLE t2 PARTITION OF t DEFAULT SERVER archive", "INSERT INTO t VALUES (1)")
		p.expectWarning("public.t2 is unlogged or foreign", "add t to Options.AcceptDrift")
		p.expect(`t insert  {"n":1}`)
		p.with(func(o *Options) { o.AcceptDrift = []string{"t"} }).expect()
		require.Empty(t, p.problems)
		startOver(p)
	}
}

func TestAdviceForAnUnloggedPartitionKeepsItWritable(t *testing.T) {
	p := withBystander(t, twoPartitions, "ALTER TABLE t ADD twice int GENERATED ALWAYS AS (2 * n) STORED",
		"ALTER TABLE t2 SET UNLOGGED, REPLICA IDENTITY FULL")
	p.runAdvice(p.expectWarning("public.t2 is unlogged"))
	p.expectWorking()
}

func TestPartitionsWithTheirOwnKeys(t *testing.T) {
	for advice, apply := range map[string]remedyAction{
		"includes the columns of the partition key": running("ALTER TABLE t1 DROP CONSTRAINT t1_pkey",
			"ALTER TABLE t2 DROP CONSTRAINT t2_pkey", "ALTER TABLE t ADD PRIMARY KEY (id, tenant)"),
		"add t to Options.DistinctKeys": func(p *pipeline) {
			p.exec("UPDATE t2 SET id = 6")
			p.with(func(o *Options) { o.DistinctKeys = []string{"t"} })
		},
	} {
		p := withBystander(t, "CREATE TABLE t (id int, tenant int) PARTITION BY LIST (tenant)",
			"CREATE TABLE t1 PARTITION OF t (PRIMARY KEY (id)) FOR VALUES IN (1)",
			"CREATE TABLE t2 PARTITION OF t (PRIMARY KEY (id)) FOR VALUES IN (2)", "INSERT INTO t VALUES (5, 1), (5, 2)")
		p.expectProblem("public.t1 and public.t2 can have the same key", advice)
		p.expect()
		apply(p)
		p.expectEqual()
	}
}

func TestSecondTableOfATopicWaits(t *testing.T) {
	p := captured(t, plainT)
	p.take()
	p.topics["public.u"] = "t"
	p.exec("CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ALTER PUBLICATION pub ADD TABLE u")
	p.expectProblem("map each table to its own topic")
	p.topics["public.u"] = "u"
	p.expect(`u snapshot 1 {"id":1}`)
}

func TestTablesShareATopicUntilAKeyOccursTwice(t *testing.T) {
	p := captureTables(t, plainT, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (3); ALTER PUBLICATION pub ADD TABLE u")
	p.topics["public.u"] = "t"
	p.expectWarning("can have the same key")
	require.Len(t, p.take(), 4)
	p.with(func(o *Options) { o.DistinctKeys = []string{"t"} }).expect()
	require.Empty(t, p.problems)

	p.with(func(o *Options) { o.DistinctKeys = nil }).exec("INSERT INTO u VALUES (1)")
	p.expectProblem("can have the same key")
	p.expect()
	p.exec("DROP TABLE u")
	require.ElementsMatch(t, p.query(rowsOfT), p.compactedRows())
	require.Equal(t, []string{"3"}, deletedKeys(p.records))
}

func TestTableWithoutAKeyWaitsOnlyIfItsRowsWouldRepeat(t *testing.T) {
	p := captured(t, "CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t DEFAULT;"+publishT, keyless)
	p.exec(toRoot)
	p.expectWarning("publish_via")
	p.exec("INSERT INTO t VALUES (1)")
	p.expect(`t insert  {"n":1}`)
	p.exec(toLeaves)
	problem := p.expectProblem("would repeat its rows")
	p.expect()
	p.acceptDrift(problem)
	p.expect(`t snapshot  {"n":1}`)
	startOver(p)
}

func TestDriftsOfATableWithoutAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (n int) PARTITION BY LIST (n); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)",
		"INSERT INTO t VALUES (1), (1), (1)", publishT, toRoot).with(keyless)
	p.source.batchRecords = 1
	p.untilRecords(1)
	f := p.source.session.feed.(*tablesFeed)
	f.closeSnapshot()
	f.published.seen.xmax += 1 << 32 // transaction IDs have wrapped around
	require.NoError(t, f.checkScan(f.published.tables[0]))
	p.acceptDrift(p.expectWarning("would repeat rows"))
	p.expect(slices.Repeat([]string{`t snapshot  {"n":1}`}, 3)...)

	p.exec("DROP TABLE t1", "CREATE TABLE t2 AS SELECT 2 AS n", "ALTER TABLE t ATTACH PARTITION t2 DEFAULT")
	p.expectProblem("attached with rows")
	mapToNewTopic(p)
	p.expect(`new snapshot  {"n":2}`)
}

func TestPositionKeepsTheLatestVacatedTopics(t *testing.T) {
	f := newTablesFeed(&session{source: &source{}}).(*tablesFeed)
	for i := range maxVacatedTopics + 1 {
		f.addDrift(fmt.Sprint(i), drift{At: lsn(i), Cause: "left"})
	}
	f.reviewDrifts()
	require.Len(t, f.pos.Drifts, maxVacatedTopics)
	require.NotContains(t, f.pos.Drifts, "0")
}
