package cdc

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// with changes the options, as a new release of the program does.
func (p *pipeline) with(change func(*Options)) *pipeline {
	p.crash()
	change(&p.source.options)
	return p
}

func inDebeziumFormat(o *Options) { o.Debezium = &Debezium{Prefix: "shop"} }

// events catches up, and returns the new records in Debezium's format as "topic key op before after".
func (p *pipeline) events() (lines []string) {
	p.t.Helper()
	require.NoError(p.t, p.catchUp())
	for _, r := range p.records {
		var e struct {
			Op            string
			Before, After json.RawMessage
		}
		if r.Value == nil {
			lines = append(lines, fmt.Sprintf("%s %s", r.Topic, r.Key))
			continue
		}
		require.NoError(p.t, json.Unmarshal(r.Value, &e), "%s", r.Value)
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprintf("%s %s %s %s %s", r.Topic, r.Key, e.Op, e.Before, e.After)), " "))
	}
	p.records = nil
	return lines
}

func TestInvalidOptionsArePermanentErrors(t *testing.T) {
	for want, options := range map[string]Options{
		"schema.table.column": {ExcludeColumns: []string{"users.password"}},
		"schema.table":        {Keyless: []string{"log"}},
		"topic prefix":        {Debezium: &Debezium{Prefix: "a b"}},
		"decimal mode":        {Debezium: &Debezium{Prefix: "a", Decimals: "exact"}},
		"-1 partitions":       {CreateTopics: &NewTopics{Partitions: -1}},
	} {
		err := TablesWith("host="+t.TempDir(), "s", "pub", options).Open(t.Context(), nil)
		require.ErrorContains(t, err, want)
		require.True(t, flow.IsPermanent(err))
	}
}

func TestStartWithoutASnapshotContinuesTheSlot(t *testing.T) {
	p := captureTables(t, "CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY, body text)",
		"INSERT INTO a VALUES (1), (2); INSERT INTO b VALUES (1)", "CREATE PUBLICATION pub FOR TABLE a, b").
		with(func(o *Options) { o.NoSnapshot = true })
	err := p.until(func() bool { return false })
	require.ErrorContains(t, err, "needs all tables at once")
	p.runAdvice(err)
	err = p.until(func() bool { return false })
	require.ErrorContains(t, err, "the slot does not exist")
	p.exec(regexp.MustCompile(`SELECT .*;`).FindString(err.Error()), "DELETE FROM a WHERE id = 1", "INSERT INTO b VALUES (2)")

	p.missing["b"] = true
	require.ErrorContains(t, p.step(), "create the topic")
	require.Empty(t, p.position)
	p.missing["b"] = false
	p.expect("a delete 1", `b insert 2 {"id":2,"body":null}`)

	p.crash()
	p.exec("CREATE TABLE c (id int PRIMARY KEY); INSERT INTO c VALUES (1); ALTER PUBLICATION pub ADD TABLE c")
	p.expect(`c snapshot 1 {"id":1}`)
}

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

func TestRenameDoesNotPublishAnExcludedColumn(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, ssn int)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other").with(func(o *Options) { o.ExcludeColumns = []string{"public.t.ssn"} })
	p.expect()
	p.exec("INSERT INTO t VALUES (1, 7)", "ALTER TABLE t RENAME ssn TO tax_id", "INSERT INTO t VALUES (2, 7)")
	p.expectProblem("public.t.ssn is now public.t.tax_id")
	p.with(func(o *Options) { o.ExcludeColumns = []string{"public.t.tax_id"} }).expect(`t insert 1 {"id":1}`, `t insert 2 {"id":2}`)

	p.crash()
	p.exec("ALTER TABLE t RENAME tax_id TO unseen", "INSERT INTO t VALUES (3, 7)", "ALTER TABLE t RENAME unseen TO tax_id")
	p.expect(`t insert 3 {"id":3}`)

	p.exec("DELETE FROM t WHERE id > 1")
	p.expect("t delete 2", "t delete 3")
	p.exec("ALTER TABLE t RENAME TO people")
	p.expectProblem("public.t.tax_id is now public.people.tax_id")
	require.Empty(t, p.take())
	p.with(func(o *Options) { o.ExcludeColumns = nil }).expect(`people snapshot 1 {"id":1,"tax_id":7}`)
}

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

func TestDebeziumEventsDuringACopy(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1), (2), (3)", "CREATE PUBLICATION pub FOR TABLE t").
		with(inDebeziumFormat)
	p.source.batchRecords = 1
	p.untilRecords(1)
	p.crash()
	p.exec("DELETE FROM t WHERE id IN (1, 3)")
	require.Equal(t, []string{`t {"id":1} r null {"id":1}`, `t {"id":1} d {"id":1} null`, `t {"id":1}`, `t {"id":2} r null {"id":2}`},
		p.events())
}

func TestDebeziumKeysSurviveTheRenameOfTheirColumn(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1), (2)", "CREATE PUBLICATION pub FOR TABLE t").
		with(inDebeziumFormat)
	p.source.batchRecords = 1
	p.untilRecords(1)
	p.crash()
	p.exec("ALTER TABLE t RENAME id TO legacy_id", "DELETE FROM t WHERE legacy_id = 1")
	require.Equal(t, []string{`t {"id":1} r null {"id":1}`, `t {"id":1} d {"legacy_id":1} null`, `t {"id":1}`,
		`t {"id":2} r null {"legacy_id":2}`}, p.events())
}

func TestTruncateEventWaitsForATopicThatAcceptsIt(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE other (id int PRIMARY KEY)",
		"CREATE PUBLICATION pub FOR TABLE t, other").with(inDebeziumFormat)
	p.compacted["t"] = true
	p.expect()
	p.exec("TRUNCATE t; INSERT INTO t VALUES (1); INSERT INTO other VALUES (1)")
	p.expectProblem("was truncated", "cleanup.policy=delete")
	require.Equal(t, []string{`other {"id":1} c null {"id":1}`}, p.events())
	p.compacted["t"] = false
	require.Equal(t, []string{`t t null null`, `t {"id":1} c null {"id":1}`}, p.events())

	p.compacted["t"] = true
	p.exec("TRUNCATE t; INSERT INTO t VALUES (2)")
	p.runAdvice(p.expectProblem("was truncated"))
	require.Equal(t, []string{`t {"id":2} c null {"id":2}`}, p.events())
}

func TestAnotherFormatNeedsANewTopic(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR TABLE t")
	p.expect(`t snapshot 1 {"id":1}`)
	p.with(inDebeziumFormat).expectStop("is now written in Debezium's format")
	p.with(func(o *Options) { o.Debezium = nil }).expect()
	p.topics["public.t"] = "new"
	require.Equal(t, []string{`new {"id":1} r null {"id":1}`}, p.with(inDebeziumFormat).events())
}

func TestValuesThatDebeziumsFormatCannotRepresent(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, n numeric(5, 2), i interval)", "CREATE PUBLICATION pub FOR TABLE t",
		"ALTER TABLE t REPLICA IDENTITY FULL").with(inDebeziumFormat)
	p.expect()
	p.exec("INSERT INTO t VALUES (1, 'NaN', '1000000 years')")
	p.expectStop("column n", "set Debezium's decimal mode to string")
	p.with(func(o *Options) { o.Debezium.Decimals = DecimalString }).expectStop("column i", "exclude the column")
	p.with(func(o *Options) { o.ExcludeColumns = []string{"public.t.i"} })
	require.Equal(t, []string{`t {"id":1} c null {"id":1,"n":"NAN"}`}, p.events())
}
