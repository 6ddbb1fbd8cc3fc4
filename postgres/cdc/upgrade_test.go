package cdc

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// upgraded returns a stopped pipeline whose position began with format 2. Package capture tests the position of a real release.
func upgraded(t *testing.T, setup string) *pipeline {
	p := captured(t, setup, func(o *Options) { o.DistinctKeys = []string{"t"} })
	p.position = bytes.Replace(p.position, []byte(`"format":3`), []byte(`"format":2`), 1)
	p.with(func(o *Options) { o.DistinctKeys = nil })
	require.NoError(t, p.catchUp())
	require.Contains(t, string(p.position), `"format":3`)
	p.crash()
	return p
}

func TestUpgradedSourceCopiesAndRepairsLikeANewOne(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		p := upgraded(t, setup+emptyPartition)
		require.Len(t, p.records, 3)
		p.exec("ALTER TABLE t RENAME n TO m")
		p.expectEqual()
		p.exec("DROP TABLE t1")
		p.expectEqual()
		p.take()
		p.exec("INSERT INTO t VALUES (12, 12)")
		p.with(func(o *Options) { o.AcceptDrift = []string{"t"} }).expect(`t insert 12 {"id":12,"m":12}`)
		p.exec("DROP TABLE t3", "DELETE FROM t WHERE id = 12")
		p.expect("t delete 12")
		require.Empty(t, p.problems)
		startOver(p)
	}
}

func TestUpgradedSourceSuspendsPartitionsWhoseKeysCollide(t *testing.T) {
	p := upgraded(t, `CREATE TABLE t (id int, tenant int) PARTITION BY LIST (tenant);
		CREATE TABLE t1 PARTITION OF t (PRIMARY KEY (id)) FOR VALUES IN (1); CREATE TABLE t2 PARTITION OF t (PRIMARY KEY (id)) DEFAULT;
		INSERT INTO t VALUES (5, 1), (6, 2);`+publishT)
	p.exec("INSERT INTO t VALUES (5, 2)")
	for range 2 {
		p.expectProblem("can have the same key")
		p.crash()
	}
	require.Len(t, p.records, 2)
	p.exec("DELETE FROM t2 WHERE id = 5") // its tombstone removes the other row until the repair
	p.with(func(o *Options) { o.DistinctKeys = []string{"t"} })
	p.expectEqual()
	startOver(p)
}

func TestDetachWhileUpgradingFromFormat1(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)", "CREATE TABLE t1 PARTITION OF t DEFAULT",
		"INSERT INTO t VALUES (1)", "CREATE PUBLICATION pub FOR ALL TABLES")
	p.expect(`t snapshot 1 {"id":1}`)
	p.crash()
	old, err := decodePosition(p.position, &p.source.options)
	require.NoError(t, err)
	old.Format = 1
	for _, s := range old.Tables {
		s.Root, s.Shape, s.Labels, s.File, s.Altered = 0, 0, nil, 0, 0
	}
	p.position, err = json.Marshal(&old)
	require.NoError(t, err)
	p.exec("DELETE FROM t", "ALTER TABLE t DETACH PARTITION t1")
	p.expect("t delete 1")
}

// The source has written the current format before the TRUNCATE, so only its position can say that consumers expect the event.
func TestSourceThatBeganBeforeFormat3KeepsItsTruncateEvents(t *testing.T) {
	for format, want := range map[string][]string{"1": {"t t null null"}, "2": {"t t null null"}, "3": nil} {
		p := captured(t, simpleTable+"; CREATE PUBLICATION pub FOR ALL TABLES", inDebeziumFormat)
		p.position = bytes.Replace(p.position, []byte(`"format":3`), []byte(`"format":`+format), 1)
		p.expect()
		require.Contains(t, string(p.position), `"format":3`)
		p.crash()
		p.exec("TRUNCATE t")
		require.Equal(t, want, p.events(), "format %s", format)
	}
}
