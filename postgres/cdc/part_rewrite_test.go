package cdc

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	emptyPartition = ";CREATE TABLE t3 PARTITION OF t FOR VALUES FROM (100) TO (200)"
	withToast      = ";ALTER TABLE t ADD note text DEFAULT 'x'; ALTER TABLE t1 REPLICA IDENTITY FULL; " +
		"ALTER TABLE t2 REPLICA IDENTITY FULL; ALTER TABLE t3 REPLICA IDENTITY FULL"
)

func TestMaintenanceNeitherCopiesNorSuspends(t *testing.T) {
	for name, setup := range map[string]string{
		"listed":     plainT + "; ALTER TABLE t ADD d int DEFAULT 7",
		"all tables": simpleTable + threeRows + "CREATE PUBLICATION pub FOR ALL TABLES",
		"leaves":     leavesT + emptyPartition,
		"root":       rootT + emptyPartition + withToast,
	} {
		t.Run(name, func(t *testing.T) {
			p := captured(t, setup)
			p.take()
			for _, statements := range [][]string{
				{"VACUUM FULL t"}, {"REINDEX TABLE CONCURRENTLY t"}, {"ALTER TABLE t ADD extra int DEFAULT NULL"},
				{"CLUSTER t USING t_pkey", "REINDEX TABLE CONCURRENTLY t", "ALTER TABLE t ALTER n SET STATISTICS 500", "ANALYZE t"},
			} {
				p.exec(statements...)
				p.expect()
				require.Empty(t, p.problems, statements)
			}
			startOver(p)
		})
	}
}

func TestVacuumFullOfATableWhoseRowsAllChangeDoesNotSuspend(t *testing.T) {
	for _, setup := range []string{leavesT, rootT + emptyPartition + withToast} {
		p := captured(t, setup)
		p.exec("VACUUM FULL t", "UPDATE t SET n = 0")
		p.expectEqual()
		startOver(p)
	}
}

// pg_repack fills a new table, builds its indexes, and then exchanges the files in the catalog.
func TestRepackDoesNotSuspend(t *testing.T) {
	for _, isSlow := range []bool{false, true} {
		p := captured(t, leavesT)
		p.exec("CREATE TABLE packed AS TABLE t1", "CREATE UNIQUE INDEX packed_pkey ON packed (id)")
		if isSlow {
			p.await("SELECT bool_and(age(xmin) > age(pg_snapshot_xmin(pg_current_snapshot())::xid)) FROM packed")
			p.expectEqual()
		}
		p.exec(`UPDATE pg_class c SET relfilenode = o.relfilenode, reltuples = o.reltuples FROM pg_class o WHERE (c.relname, o.relname) IN
			(('t1', 'packed'), ('packed', 't1'), ('t1_pkey', 'packed_pkey'), ('packed_pkey', 't1_pkey'))`, "DROP TABLE packed")
		p.expectEqual()
		if isSlow {
			require.Len(t, p.records, 3)
		}
		startOver(p)
	}
}

func TestRewriteDuringAnotherProblemIsFound(t *testing.T) {
	p := captured(t, simpleTable+threeRows+"CREATE TABLE b (id int PRIMARY KEY); CREATE PUBLICATION pub FOR ALL TABLES")
	p.exec("ALTER TABLE t SET UNLOGGED", "DELETE FROM t WHERE id = 1", "ALTER TABLE t SET LOGGED", "ALTER TABLE t DROP CONSTRAINT t_pkey")
	p.expectProblem("no primary key")
	p.exec("ALTER TABLE t ADD PRIMARY KEY (id)")
	p.expectEqual()
	startOver(p)
}

func TestTableWithoutAKeyThatWasUnloggedIsSuspended(t *testing.T) {
	p := captured(t, "CREATE TABLE t (n int); CREATE PUBLICATION pub FOR ALL TABLES", keyless)
	p.exec("TRUNCATE t; INSERT INTO t VALUES (1)")
	p.expect(`t insert  {"n":1}`)
	p.exec("ALTER TABLE t SET UNLOGGED", "INSERT INTO t VALUES (2)", "ALTER TABLE t SET LOGGED")
	p.expectWarning("was unlogged")
	startOver(p)
}
