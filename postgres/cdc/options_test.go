package cdc

import (
	"encoding/json"
	"fmt"
	"regexp"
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

func withTruncateEvents(o *Options) { o.Debezium = &Debezium{Prefix: "shop", Truncates: true} }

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
		"topic@LSN":           {AcceptDrift: []string{"t@now"}},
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
		"CREATE PUBLICATION pub FOR TABLE t, other").with(withTruncateEvents)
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
	require.Equal(t, []string{`t {"id":1} c null {"id":1,"n":"NAN"}`, `t {"id":1} r null {"id":1,"n":"NAN"}`}, p.events())
}

func TestOldValuesOfAPartitionThatLacksFullIdentity(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t DEFAULT",
		"ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 5)",
		"CREATE PUBLICATION pub FOR TABLE t WITH (publish_via_partition_root)").with(inDebeziumFormat)
	p.events()
	p.exec("UPDATE t SET n = 6", "DELETE FROM t")
	require.Equal(t, []string{`t {"id":1} u null {"id":1,"n":6}`, `t {"id":1} d {"id":1,"n":null} null`, `t {"id":1}`}, p.events())
}

// The topic may only be unavailable, so a source without other tables does not stop.
func TestTruncateEventOfTheOnlyTableWaits(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY)", "CREATE PUBLICATION pub FOR TABLE t").with(withTruncateEvents)
	p.expect()
	p.missing["t"] = true
	p.exec("TRUNCATE t")
	p.expectProblem("was truncated")
	p.missing["t"] = false
	require.Equal(t, []string{`t t null null`}, p.events())
}

func TestTruncateInDebeziumsFormat(t *testing.T) {
	for _, truncates := range []bool{false, true} {
		p := captured(t, simpleTable+"; CREATE PUBLICATION pub FOR ALL TABLES", inDebeziumFormat)
		p.source.options.Debezium.Truncates, p.compacted["t"] = truncates, !truncates
		p.exec("TRUNCATE t; INSERT INTO t VALUES (1, 1)")
		want := []string{`t t null null`, `t {"id":1} c null {"id":1,"n":1}`}
		if !truncates {
			want = []string{want[1], `t {"id":1} r null {"id":1,"n":1}`}
		}
		require.Equal(t, want, p.events())
		require.Empty(t, p.problems)
	}
}
