package cdc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func excluding(columns ...string) func(*Options) {
	return func(o *Options) { o.ExcludeColumns = columns }
}

const partitionedSecret = `CREATE TABLE t (id int PRIMARY KEY, secret int, n int) PARTITION BY RANGE (id);
	CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE other (id int PRIMARY KEY)`

func TestExcludedColumnsNeedNoPrivilegeAndNoFullIdentity(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, secret text, n int)", "INSERT INTO t VALUES (1, "+largeText+", 0)",
		"CREATE PUBLICATION pub FOR TABLE t")
	p.exec("GRANT SELECT (id, n) ON t TO " + p.connectAsReader())
	p.with(func(o *Options) { o.ExcludeColumns = []string{"public.t.secert"} }).expectStop("excluded column public.t.secert")
	p.with(func(o *Options) { o.ExcludeColumns = []string{"public.t.secret", "public.t.id"} }).expect(`t snapshot 1 {"n":0}`)
	p.exec("UPDATE t SET n = 1")
	p.expect(`t update 1 {"n":1}`)
	p.exec("ALTER TABLE t DROP secret; UPDATE t SET n = 2")
	p.expect(`t update 1 {"n":2}`)
	require.Contains(t, p.logs.String(), "does not include some excluded columns")
}

func TestRemovingAnEntryThatMatchesNothing(t *testing.T) {
	p := captureTables(t, simpleTable, publishT).with(excluding("public.t.gone"))
	p.expectStop("excluded column public.t.gone", "remove it")
	p.with(excluding()).expectWorking()
}

func TestRenameDoesNotPublishAnExcludedColumn(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, ssn int)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other").with(func(o *Options) { o.ExcludeColumns = []string{"public.t.ssn"} })
	p.expect()
	p.exec("INSERT INTO t VALUES (1, 7)", "ALTER TABLE t RENAME ssn TO tax_id", "INSERT INTO t VALUES (2, 7)")
	p.expect(`t insert 1 {"id":1}`, `t insert 2 {"id":2}`)

	p.with(excluding("public.t.tax_id"))
	p.exec("ALTER TABLE t RENAME tax_id TO unseen", "INSERT INTO t VALUES (3, 7)", "ALTER TABLE t RENAME unseen TO tax_id")
	p.expect(`t insert 3 {"id":3}`)

	p.exec("DELETE FROM t WHERE id > 1")
	p.expect("t delete 2", "t delete 3")
	p.exec("ALTER TABLE t RENAME TO people")
	p.expect(`people snapshot 1 {"id":1}`)
	p.exec("INSERT INTO people VALUES (4, 7)")
	p.with(excluding()).expect(`people insert 4 {"id":4,"tax_id":7}`,
		`people snapshot 1 {"id":1,"tax_id":7}`, `people snapshot 4 {"id":4,"tax_id":7}`)
}

func TestNewPartitionKeepsTheExclusionInDebeziumsFormat(t *testing.T) {
	p := captureTables(t, partitionedSecret, "CREATE PUBLICATION pub FOR TABLE t").with(inDebeziumFormat).with(excluding("public.t.secret"))
	p.expect()
	p.crash()
	p.exec("CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (20)", "INSERT INTO t VALUES (1, 4242, 0), (11, 4242, 0)")
	require.Equal(t, []string{`t1 {"id":1} c null {"id":1,"n":0}`, `t2 {"id":11} r null {"id":11,"n":0}`}, p.events())
}

func TestNewPartitionOfARenamedTableKeepsTheExclusion(t *testing.T) {
	p := captureTables(t, partitionedSecret, "CREATE PUBLICATION pub FOR TABLE t, other").with(excluding("public.t.secret"))
	p.expect()
	p.exec("ALTER TABLE t RENAME TO people")
	p.expect()
	p.crash()
	p.exec("CREATE TABLE t2 PARTITION OF people FOR VALUES FROM (10) TO (20)", "INSERT INTO people VALUES (11, 4242, 0)")
	p.expect(`people snapshot 11 {"id":11,"n":0}`)
}

func TestExcludedColumnThatIsRenamedAndThenDropped(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, secret int DEFAULT 4242, n int)", "CREATE TABLE other (id int PRIMARY KEY)",
		"INSERT INTO t (id, n) VALUES (1, 0)", "CREATE PUBLICATION pub FOR TABLE t, other").with(excluding("public.t.secret"))
	p.expect(`t snapshot 1 {"id":1,"n":0}`)
	p.crash()
	p.exec("ALTER TABLE t RENAME secret TO deprecated", "UPDATE t SET n = 1", "ALTER TABLE t DROP deprecated", "UPDATE t SET n = 2")
	p.expect(`t update 1 {"id":1,"n":1}`, `t update 1 {"id":1,"n":2}`, `t snapshot 1 {"id":1,"n":2}`)
	p.exec("UPDATE t SET n = 3")
	p.expect(`t update 1 {"id":1,"n":3}`)
	p.expect()
	require.Empty(t, p.source.session.pos.Excluded)
}

func TestExcludedColumnWhoseNameIsReused(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, card int, n int)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other").with(excluding("public.t.card"))
	p.expect()
	p.crash()
	p.exec("INSERT INTO t VALUES (1, 4242, 0)", "ALTER TABLE t RENAME card TO legacy_card; ALTER TABLE t ADD card int")
	p.with(excluding("public.t.legacy_card")).expect(`t insert 1 {"id":1,"n":0}`)
	p.exec("UPDATE t SET card = 5")
	p.expect(`t update 1 {"id":1,"n":0,"card":5}`)
}

func TestExcludedColumnOfAPartitionThatHasLeft(t *testing.T) {
	p := captureTables(t, partitionedSecret, "ALTER TABLE t DROP secret, DROP n", "CREATE PUBLICATION pub FOR TABLE t, other")
	p.expect()
	p.with(excluding("public.t.secret"))
	p.exec("ALTER TABLE t ADD secret int, ADD n int", "INSERT INTO t VALUES (1, 4242, 0)", "DROP TABLE t1")
	p.expect(`t insert 1 {"id":1,"n":0}`, "t delete 1")
}

func TestExcludedColumnOfAWaitingTableThatIsRenamed(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, secret int, n int, body text)", "CREATE TABLE other (id int PRIMARY KEY)",
		"INSERT INTO t VALUES (1, 4242, 0)", "CREATE PUBLICATION pub FOR TABLE t, other").with(excluding("public.t.secret"))
	p.expectProblem("values of (body)", "REPLICA IDENTITY FULL")
	p.exec("ALTER TABLE t RENAME secret TO hidden; ALTER TABLE t REPLICA IDENTITY FULL")
	p.expect(`t snapshot 1 {"id":1,"n":0,"body":null}`)
}

func TestDetachedPartitionKeepsTheExclusion(t *testing.T) {
	p := captureTables(t, partitionedSecret, "CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (20)",
		"CREATE PUBLICATION pub FOR ALL TABLES").with(excluding("public.t.secret"))
	p.expect()
	p.exec("ALTER TABLE t DETACH PARTITION t1")
	p.expect()
	p.exec("INSERT INTO t VALUES (11, 4242, 0)", "INSERT INTO t1 VALUES (1, 4242, 0)")
	p.expect(`t insert 11 {"id":11,"n":0}`, `t1 insert 1 {"id":1,"n":0}`)
}

func TestAddingAnExcludedColumnKeepsTheOtherValues(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, amount int)", "CREATE PUBLICATION pub FOR TABLE t")
	p.expect()
	p.with(excluding("public.t.secret"))
	p.exec("INSERT INTO t VALUES (1, 5)", "ALTER TABLE t ADD secret int; ALTER TABLE t RENAME amount TO cents")
	p.expect(`t insert 1 {"id":1,"amount":5}`, `t snapshot 1 {"id":1,"cents":5}`)
}

func TestPartitionWithAnotherColumnOrder(t *testing.T) {
	for _, viaRoot := range []bool{false, true} {
		t.Run(fmt.Sprint(viaRoot), func(t *testing.T) {
			p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, code int, secret int, state text) PARTITION BY RANGE (id)",
				"CREATE TABLE old (state text, secret int, code int, id int PRIMARY KEY); ALTER TABLE old REPLICA IDENTITY FULL",
				"INSERT INTO old VALUES ('IA', 4242, 200, 1); ALTER TABLE t ATTACH PARTITION old DEFAULT",
				fmt.Sprintf("CREATE PUBLICATION pub FOR TABLE t WITH (publish_via_partition_root = %v)", viaRoot)).with(excluding("public.t.secret"))
			p.untilRecords(1)
			p.exec("UPDATE t SET code = 404", "DELETE FROM t")
			p.untilRecords(3)
			require.JSONEq(t, `{"id":1,"code":200,"state":"IA"}`, string(p.records[0].Value))
			require.JSONEq(t, `{"id":1,"code":404,"state":"IA"}`, string(p.records[1].Value))
			require.Equal(t, "t delete 1", p.take()[2])
		})
	}
}

func TestExcludedPartOfAKey(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (plan int, site int, n int, PRIMARY KEY (plan, site))", "INSERT INTO t VALUES (1, 2, 0)",
		"CREATE PUBLICATION pub FOR TABLE t").with(inDebeziumFormat).with(excluding("public.t.site"))
	require.Equal(t, []string{`t {"plan":1,"site":2} r null {"plan":1,"n":0}`}, p.events())
	p.exec("UPDATE t SET n = 1", "DELETE FROM t")
	require.Equal(t, []string{`t {"plan":1,"site":2} u null {"plan":1,"n":1}`, `t {"plan":1,"site":2} d {"plan":1,"n":null} null`,
		`t {"plan":1,"site":2}`}, p.events())
}

func TestColumnThatMayBeExcludedIsWithheld(t *testing.T) {
	const insert, row = ";INSERT INTO t (id) VALUES (1);", `{"id":%d,"n":7}`
	for name, c := range map[string]struct{ columns, migration string }{
		"successor with its name and index": {"secret int DEFAULT 4242",
			"ALTER TABLE t RENAME secret TO n" + insert + "ALTER TABLE t DROP n, ADD n int DEFAULT 7"},
		"neighbor with its name": {"junk int, secret int DEFAULT 4242, n int DEFAULT 7",
			"ALTER TABLE t DROP junk; ALTER TABLE t RENAME secret TO x; ALTER TABLE t RENAME n TO secret" + insert +
				"ALTER TABLE t RENAME secret TO n"},
		"column list": {"n int DEFAULT 7, secret int DEFAULT 4242",
			"ALTER PUBLICATION pub SET TABLE t (id, secret); ALTER TABLE t RENAME secret TO x" + insert +
				"ALTER TABLE t RENAME x TO secret; ALTER PUBLICATION pub SET TABLE t"},
	} {
		t.Run(name, func(t *testing.T) {
			p := captured(t, "CREATE TABLE t (id int PRIMARY KEY, "+c.columns+");"+publishT, excluding("public.t.secret"))
			p.exec(c.migration, "INSERT INTO t (id) VALUES (2)")
			require.ElementsMatch(t, []string{fmt.Sprintf(row, 1), fmt.Sprintf(row, 2)}, p.compactedRows())
			require.NotContains(t, fmt.Sprint(p.take()), "4242")
			p.exec("INSERT INTO t (id) VALUES (3)")
			p.expect("t insert 3 " + fmt.Sprintf(row, 3))
		})
	}
}

func TestExcludedColumnWithTheNameOfTheKey(t *testing.T) {
	const swap = "ALTER TABLE t RENAME id TO x; ALTER TABLE t RENAME secret TO id; ALTER TABLE t RENAME x TO secret"
	p := captured(t, "CREATE TABLE t (secret int, id int PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL;"+publishT,
		excluding("public.t.secret"))
	p.exec(swap, "INSERT INTO t VALUES (4242, 1)", swap)
	p.expect(`t snapshot 1 {"id":1}`)
	require.Contains(t, p.logs.String(), "may have been an excluded column")
}

func TestExcludedColumnThatOnlyTheLogShowsUnderItsName(t *testing.T) {
	for _, setup := range []string{plainT, leavesT, rootT} {
		p := captured(t, setup).with(excluding("public.t.secret"))
		p.exec("ALTER TABLE t ADD secret int DEFAULT 4242", "UPDATE t SET n = 0 WHERE id = 1", "ALTER TABLE t RENAME secret TO x",
			"UPDATE t SET n = 5")
		require.ElementsMatch(t, p.query("SELECT to_json(r)::text FROM (SELECT id, n FROM t) r"), p.compactedRows())
		require.NotContains(t, fmt.Sprint(p.take()), "4242")
		startOver(p)
	}
}

func TestExcludedColumnWhoseNameIsTakenBeforeAnInspection(t *testing.T) {
	for _, successor := range []string{"ALTER TABLE t ADD secret int", "ALTER TABLE t RENAME n TO secret; ALTER TABLE t RENAME x TO n"} {
		p := captured(t, plainT).with(excluding("public.t.secret"))
		p.exec("ALTER TABLE t ADD secret int DEFAULT 4242", "UPDATE t SET n = 0", "ALTER TABLE t RENAME secret TO x", successor,
			"INSERT INTO t VALUES (3)")
		require.Len(t, p.compactedRows(), 4)
		require.NotContains(t, fmt.Sprint(p.take()), "4242")
		startOver(p)
	}
}

func TestExcludedColumnWhoseNameIsTakenBeforeItsTableIsDropped(t *testing.T) {
	const dropJunk = "ALTER TABLE t DROP junk;"
	for seen, unseen := range map[string]string{dropJunk: "", "": dropJunk} {
		p := captured(t, "CREATE TABLE t (id int PRIMARY KEY, junk int, secret int);"+seen+publishT, excluding("public.t.secret"))
		p.exec(unseen+"ALTER TABLE t RENAME secret TO x; ALTER TABLE t ADD secret int", "INSERT INTO t VALUES (1, 4242)", "DROP TABLE t")
		p.expect()
		startOver(p)
	}
}
