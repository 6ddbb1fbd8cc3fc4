package cdc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// withBystander returns a pipeline whose publication also has the table "b", which no problem may stop.
func withBystander(t *testing.T, statements ...string) *pipeline {
	return captureTables(t, append(statements, "CREATE TABLE b (id int PRIMARY KEY)", "CREATE PUBLICATION pub FOR TABLE t, b")...)
}

//weir:race
func TestSuspendedTopicLosesAndRepeatsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		cause, problem, remedy string
	}{
		"in the log":     {"TRUNCATE t", "was truncated", "ALTER PUBLICATION pub SET (publish = 'insert, update, delete')"},
		"in the catalog": {"ALTER TABLE t DROP CONSTRAINT t_pkey", "no primary key", "ALTER TABLE t ADD PRIMARY KEY (id)"},
	} {
		for _, crashes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", crashes ", crashes), func(t *testing.T) {
				p := withBystander(t, simpleTable, "ALTER TABLE t REPLICA IDENTITY FULL")
				p.source.batchRecords = 2
				p.with(withTruncateEvents).compacted["t"] = true // which rejects the event
				p.expect()
				p.exec("INSERT INTO t VALUES (1, 0); INSERT INTO b VALUES (1); " + c.cause + "; INSERT INTO b VALUES (2)")
				p.expectProblem(c.problem)
				lines := p.events()
				p.exec("INSERT INTO t VALUES (2, 0); INSERT INTO b VALUES (3); UPDATE t SET n = 1 WHERE id = 2; INSERT INTO t VALUES (3, 0)")
				if crashes {
					p.crash()
				}
				require.Equal(t, []string{`b {"id":3} c null {"id":3}`}, p.events())
				p.expectProblem(c.problem)

				p.exec(c.remedy, "DELETE FROM t WHERE id = 2; INSERT INTO b VALUES (4)")
				for crashes && len(p.records) < 3 {
					p.untilRecords(len(p.records) + 1)
					p.crash()
				}
				require.NoError(t, p.catchUp())
				require.Empty(t, p.problems)
				require.NotContains(t, string(p.position), "behind")
				byTopic := map[byte][]string{}
				for _, line := range append(lines, p.events()...) {
					byTopic[line[0]] = append(byTopic[line[0]], line[2:])
				}
				require.Equal(t, []string{`{"id":1} c null {"id":1}`, `{"id":2} c null {"id":2}`, `{"id":4} c null {"id":4}`}, byTopic['b'])
				require.Equal(t, []string{`{"id":1} c null {"id":1,"n":0}`, `{"id":2} c null {"id":2,"n":0}`,
					`{"id":2} u {"id":2,"n":0} {"id":2,"n":1}`, `{"id":3} c null {"id":3,"n":0}`, `{"id":2} d {"id":2,"n":1} null`,
					`{"id":2}`}, byTopic['t'])
			})
		}
	}
}

func TestNewTopicOrNoTopicReleasesTheLog(t *testing.T) {
	for topic, want := range map[string][]string{"v2": {`v2 snapshot 1 {"id":1,"n":1}`}, "": nil} {
		p := withBystander(t, simpleTable)
		p.expect()
		p.exec("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)", "INSERT INTO t VALUES (1, 1)")
		p.expectProblem("map the table to a new topic")
		const released = "SELECT confirmed_flush_lsn >= $1::text::pg_lsn FROM pg_replication_slots WHERE slot_name = $2"
		end := p.source.session.pos.LSN.String()
		require.Equal(t, []string{"false"}, p.query("SELECT ("+released+")::text", end, p.source.slot))
		p.crash()
		p.topics["public.t"] = topic
		p.expect(want...)
		require.Empty(t, p.problems)
		p.await(released, end, p.source.slot)
	}
}

func TestNewPartitionWaitsForItsIdentityAndPrivileges(t *testing.T) {
	p := withBystander(t, "CREATE TABLE t (id int PRIMARY KEY, body text) PARTITION BY RANGE (id)",
		"CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10)", "ALTER TABLE t1 REPLICA IDENTITY FULL")
	p.exec("GRANT SELECT ON t, t1, b TO " + p.connectAsReader())
	p.expect()
	p.exec("CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (10) TO (20)", "INSERT INTO t VALUES (1, 'a'), (11, 'a'); INSERT INTO b VALUES (1)")
	p.expect(`t insert 1 {"id":1,"body":"a"}`, `b insert 1 {"id":1}`)
	p.runAdvice(p.expectProblem("public.t2", "REPLICA IDENTITY FULL"))
	p.crash()
	p.exec("UPDATE t SET body = 'b'")
	p.expect(`t update 1 {"id":1,"body":"b"}`)
	p.runAdvice(p.expectProblem("public.t2", "needs SELECT"))
	p.expect(`t snapshot 11 {"id":11,"body":"b"}`)
	require.Empty(t, p.problems)
}

func TestLockedTableDoesNotKeepTheSourceFromStarting(t *testing.T) {
	p := withBystander(t, simpleTable, "INSERT INTO t VALUES (1, 1)", "CREATE TABLE filtered (id int PRIMARY KEY)")
	p.exec("ALTER PUBLICATION pub ADD TABLE filtered WHERE (id > 0)", "INSERT INTO b VALUES (1)")
	require.NoError(t, p.step()) // the creation of the slot waits for all transactions
	p.crash()
	migration := p.begin("LOCK t, filtered")
	p.untilRecords(1)
	require.Equal(t, []string{`b snapshot 1 {"id":1}`}, p.take())
	require.NoError(t, p.until(func() bool { return len(p.problems) == 2 }))
	require.ErrorContains(t, p.problems[0], "lock timeout")
	require.NoError(t, migration.Rollback(t.Context()))
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
}

func TestAdviceForLargeValuesWorksAndKeepsTheTableWritable(t *testing.T) {
	const indexed = "ALTER TABLE t REPLICA IDENTITY USING INDEX t_id_key"
	for name, setup := range map[string][]string{
		"generated column": {"CREATE TABLE t (id int PRIMARY KEY, n int, body text, twice int GENERATED ALWAYS AS (2 * n) STORED)",
			"CREATE PUBLICATION other FOR ALL TABLES"},
		"unique index":                 {"CREATE TABLE t (id int NOT NULL UNIQUE, n int, body text)", indexed},
		"unique index and primary key": {"CREATE TABLE t (id int NOT NULL UNIQUE, n int, body text, p int PRIMARY KEY DEFAULT 1)", indexed},
	} {
		t.Run(name, func(t *testing.T) {
			p := withBystander(t, setup...)
			p.exec("INSERT INTO t VALUES (1, 0, " + largeText + ")")
			p.runAdvice(p.expectProblem("TOAST"))
			require.NoError(t, p.catchUp())
			p.exec("UPDATE t SET n = 1", "DELETE FROM t")
			require.NoError(t, p.catchUp())
			require.Empty(t, p.problems)
			lines := p.take()
			require.Len(t, lines, 3)
			require.Contains(t, lines[1], `t update 1 {"id":1,"n":1,"body":"`+p.query("SELECT " + largeText)[0])
			require.Equal(t, "t delete 1", lines[2])
		})
	}
}

func TestCapturedTableKeepsItsUniqueIndexAsKeyWithFullIdentity(t *testing.T) {
	p := withBystander(t, "CREATE TABLE t (id int PRIMARY KEY, code int NOT NULL UNIQUE)",
		"ALTER TABLE t REPLICA IDENTITY USING INDEX t_code_key", "INSERT INTO t VALUES (1, 7)")
	p.expect(`t snapshot 7 {"id":1,"code":7}`)
	p.exec("ALTER TABLE t ADD body text", "UPDATE t SET body = "+largeText, "UPDATE t SET id = 2")
	p.runAdvice(p.expectProblem("column body"))
	p.take()
	p.exec("UPDATE t SET body = 'short'")
	p.expect(`t update 7 {"id":2,"code":7,"body":"short"}`, `t snapshot 7 {"id":2,"code":7,"body":"short"}`)
}

func TestAdviceNamesWhatPreventsFullIdentity(t *testing.T) {
	obstacles := []struct{ create, named, remove string }{
		{"CREATE PUBLICATION other FOR TABLE t (id)", "remove its column list from publication other", "ALTER PUBLICATION other SET TABLE t"},
		{"ALTER TABLE t ADD v int GENERATED ALWAYS AS (n) VIRTUAL", "drop its virtual generated column v", "ALTER TABLE t DROP v"},
	}
	for i, obstacle := range obstacles {
		for _, withoutLarge := range []bool{false, true} {
			p := withBystander(t, "CREATE TABLE t (id int PRIMARY KEY, n int, body text)")
			if i > 0 && !p.isAtLeast(postgres18) {
				return
			}
			p.exec(obstacle.create)
			p.expect()
			p.exec("INSERT INTO t VALUES (1, 0, "+largeText+")", "UPDATE t SET n = 1")
			if err := p.expectProblem("without its large columns (body)", obstacle.named); withoutLarge {
				p.exec("ALTER PUBLICATION pub SET TABLE t (id, n), b")
			} else {
				p.exec(obstacle.remove)
				p.runAdvice(err)
			}
			require.NoError(t, p.catchUp())
			p.take()
			p.exec("UPDATE t SET n = 2")
			require.NoError(t, p.catchUp())
			require.Contains(t, p.take()[0], `t update 1 {"id":1,"n":2`)
		}
	}
}
