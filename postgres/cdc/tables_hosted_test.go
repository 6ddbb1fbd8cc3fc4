package cdc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/runtime/ingest"
)

// declare restarts the source as that of a SQL job that declares some columns of table t.
func (p *pipeline) declare(columns ...string) {
	p.crash()
	isDeclared := func(column string) bool { return slices.Contains(columns, column) }
	p.source.Host(tablehooks.Host{Topics: []string{"t"}, Declared: map[string]func(string) bool{"t": isDeclared}})
}

func TestHostedSourceIsUnfinishedWheneverItsTopicIsIncomplete(t *testing.T) {
	p := captureTables(t, leavesT, "INSERT INTO t VALUES (12, 12), (13, 13)")
	p.declare("id", "n")
	p.source.batchRecords = 1
	for _, event := range []string{"SELECT", "DROP TABLE t1", "ALTER TABLE t ALTER n TYPE int USING n + 1", "TRUNCATE t"} {
		p.exec(event)
		require.NoError(t, p.until(func() bool { return len(p.problems) > 0 }))
		require.IsType(t, ingest.Unfinished{}, p.problems[0])
		require.ErrorContains(t, p.problems[0], "table public.t is being copied")
		require.NoError(t, p.until(func() bool { return len(p.problems) == 0 }))
		count := len(p.records)
		p.expectEqual()
		require.Len(t, p.records, count, event)
	}
	startOver(p)
}

func TestHostedSourceThatKeepsRowsByChoiceReportsNothing(t *testing.T) {
	p := captureTables(t, leavesT)
	p.source.options.AcceptDrift = []string{"t"}
	p.declare("id", "n")
	p.expectEqual()
	p.take()
	p.exec("DROP TABLE t1", "TRUNCATE t", "INSERT INTO t VALUES (12, 12)")
	p.expect(`t insert 12 {"id":12,"n":12}`)
	require.Empty(t, p.problems)
	startOver(p)
}

func TestHostedSourceRepairsWhatThePublicationHasOmitted(t *testing.T) {
	p := captureTables(t, plainT)
	p.declare("id", "n")
	p.expectEqual()
	p.crash()
	p.exec("ALTER PUBLICATION pub SET (publish = 'insert')", "DELETE FROM t WHERE id = 1; UPDATE t SET n = 0",
		"ALTER PUBLICATION pub SET (publish = 'insert, update, delete, truncate')")
	p.expectEqual()
	startOver(p)
}

func TestHostedSourceCapturesOnlyDeclaredColumns(t *testing.T) {
	for _, setup := range []string{plainT, leavesT, rootT} {
		p := captureTables(t, setup, "ALTER TABLE t ADD secret int DEFAULT 4242; DELETE FROM t WHERE id > 1")
		p.declare("id")
		p.expect(`t snapshot 1 {"id":1}`)
		p.exec("ALTER TABLE t ADD token int DEFAULT 4242; UPDATE t SET n = 2", "ALTER TABLE t RENAME secret TO hidden; UPDATE t SET n = 3")
		p.expect(`t update 1 {"id":1}`, `t update 1 {"id":1}`)
		p.exec("ALTER TABLE t ADD brief int DEFAULT 4242; UPDATE t SET n = 4; ALTER TABLE t DROP brief")
		p.expect(`t update 1 {"id":1}`)

		p.declare("id", "n")
		p.expect(`t snapshot 1 {"id":1,"n":4}`)
		p.declare("id")
		p.exec("UPDATE t SET n = 5")
		p.expect(`t update 1 {"id":1,"n":5}`)
		startOver(p)
	}
}

func TestTopicKeepsTheColumnsThatItHadBeforeOnlyDeclaredOnesWereCaptured(t *testing.T) {
	p := captured(t, leavesT+"; ALTER TABLE t ADD secret int DEFAULT 4242", excluding("public.t.secret"))
	p.take()
	require.Contains(t, string(p.position), `"format":3`)
	p.exec("ALTER TABLE t ADD token int DEFAULT 4242", "UPDATE t SET n = 0 WHERE id = 1")
	p.source.options.ExcludeColumns = nil
	p.declare("id")
	p.expect(`t update 1 {"id":1,"n":0}`)
	require.Contains(t, string(p.position), `"format":4`, "an earlier version would publish the other columns")
	p.crash()
	p.exec("CREATE TABLE t3 PARTITION OF t DEFAULT; INSERT INTO t VALUES (100, 1)")
	p.expect(`t snapshot 100 {"id":100,"n":1}`)
	p.exec("UPDATE t1 SET n = 2; DROP TABLE t1")
	require.NoError(t, p.catchUp())
	require.NotContains(t, fmt.Sprint(p.take()), "4242")
	startOver(p)
}
