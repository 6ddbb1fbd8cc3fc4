package cdc

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeletesBeforeTheDetachOfASubpartitionedTable(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)",
		"CREATE TABLE year PARTITION OF t FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id)", "CREATE TABLE month PARTITION OF year DEFAULT",
		"INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect(`t snapshot 1 {"id":1}`)
	p.crash()
	p.exec("DELETE FROM t", "ALTER TABLE t DETACH PARTITION year")
	p.expect("t delete 1")
}

func TestDeletesBeforeAPendingDetach(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)",
		"CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10)", "INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect(`t snapshot 1 {"id":1}`)
	p.crash()
	p.exec("DELETE FROM t")
	report := p.begin("SELECT FROM t")
	detached := make(chan error, 1)
	go func() {
		_, err := p.pool.Exec(t.Context(), "ALTER TABLE t DETACH PARTITION t1 CONCURRENTLY")
		detached <- err
	}()
	p.await("SELECT EXISTS (SELECT FROM pg_inherits WHERE inhdetachpending)")
	require.NoError(t, p.catchUp())
	require.NoError(t, report.Commit(t.Context()))
	require.NoError(t, <-detached)
	p.expect("t delete 1")
}

func TestDeletesBeforeTheDetachOfAPartlyCopiedPartition(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE t1 PARTITION OF t DEFAULT",
		"INSERT INTO t SELECT generate_series(1, 100)", "CREATE PUBLICATION pub FOR TABLE t")
	p.source.batchRecords = 10
	p.untilRecords(10)
	p.crash()
	p.take()
	p.source.options.AcceptDrift = []string{"t"} // so that only the log deletes rows
	p.exec("DELETE FROM t WHERE id = 1", "ALTER TABLE t DETACH PARTITION t1")
	p.expect("t delete 1")
}

func TestDeletesOfADroppedPartitionAfterItsKeyWasRenamed(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE t1 PARTITION OF t DEFAULT",
		"INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR TABLE t")
	p.expect(`t snapshot 1 {"id":1}`)
	p.exec("ALTER TABLE t RENAME id TO k")
	p.expect(`t snapshot 1 {"k":1}`)
	p.exec("DELETE FROM t; DROP TABLE t1")
	p.expect("t delete 1")
}

func TestPartitionThatIsDetachedChangedAndDroppedUnseenIsRepaired(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE rest PARTITION OF t DEFAULT",
		"CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10)", "INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect(`t snapshot 1 {"id":1}`)
	p.crash()
	p.exec("ALTER TABLE t DETACH PARTITION t1", "INSERT INTO t SELECT * FROM t1", "DELETE FROM t1", "DROP TABLE t1")
	p.expectEqual()
}

func TestCaptureContinuesAfterAnEmptiedPartitionLeaves(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		for _, leave := range []string{"ALTER TABLE t DETACH PARTITION t1", "DROP TABLE t1"} {
			p := captured(t, setup)
			p.take()
			p.exec("DELETE FROM t1", leave, "INSERT INTO t VALUES (12, 12)")
			p.expect("t delete 1", "t delete 2", `t insert 12 {"id":12,"n":12}`, `t snapshot 11 {"id":11,"n":11}`,
				`t snapshot 12 {"id":12,"n":12}`)
			require.Empty(t, p.problems)
			startOver(p)
		}
	}
}
