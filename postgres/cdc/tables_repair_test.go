package cdc

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/stalekeys"
)

func (p *pipeline) feed() *tablesFeed { return p.source.session.feed.(*tablesFeed) }

// untilSweep runs the source until a sweep has begun, which finds nothing before the returned function is called.
func (p *pipeline) untilSweep() (resume func()) {
	reading := make(chan struct{})
	p.reading = reading
	require.NoError(p.t, p.until(func() bool { return p.feed().sweep != nil }))
	p.reading = nil
	return func() { close(reading) }
}

func TestDroppedPartitionLosesItsRowsAfterTheOthersAreCopied(t *testing.T) {
	for _, setup := range []string{leavesT, rootT} {
		p := captured(t, setup+"; CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1); ALTER PUBLICATION pub ADD TABLE b")
		p.take()
		p.exec("DELETE FROM t WHERE id = 2", "INSERT INTO t VALUES (3, 3)", "DROP TABLE t1")
		p.expect("t delete 2", `t insert 3 {"id":3,"n":3}`, `t snapshot 11 {"id":11,"n":11}`, "t delete 1", "t delete 3")
		require.Empty(t, p.problems)
		require.NotContains(t, string(p.position), "drifts")

		p.exec("DROP TABLE t2") // the last one
		p.expect("t delete 11")
		startOver(p)
	}
}

func TestRepairIsExactAfterACrashAtEachStep(t *testing.T) {
	p := captured(t, leavesT+emptyPartition+"; INSERT INTO t VALUES (12, 12), (13, 13), (100, 100)")
	p.source.batchRecords = 2
	for steps, isInterrupted := 1, true; isInterrupted; steps++ {
		p.exec("TRUNCATE t1; INSERT INTO t SELECT n, n FROM generate_series(1, 5) n")
		p.expectEqual()
		p.crash()
		first := len(p.records)
		p.exec("TRUNCATE t1; INSERT INTO t VALUES (2, 0)")
		left, hasBegun := steps, false
		require.NoError(t, p.until(func() bool {
			isInterrupted = len(p.source.session.pos.Drifts) > 0
			if hasBegun = hasBegun || isInterrupted; hasBegun {
				left--
			}
			return hasBegun && (left == 0 || !isInterrupted)
		}))
		_, _, err := p.source.Next(p.hosted()) // this batch is lost
		require.NoError(t, err)
		p.crash()
		p.expectEqual()
		require.Equal(t, []string{"1", "3", "4", "5"}, deletedKeys(p.records[first:]), "after %d steps", steps)
	}
	startOver(p)
}

func deletedKeys(records []*kgo.Record) (keys []string) {
	for _, r := range records {
		if r.Value == nil {
			keys = append(keys, string(r.Key))
		}
	}
	slices.Sort(keys)
	return keys
}

func TestRowThatIsInsertedDuringASweepStays(t *testing.T) {
	for _, keyBytes := range []int{stalekeys.DefaultLimit, 1} { // with the second, the log waits for the sweep
		p := captured(t, plainT)
		p.source.keyBytes = keyBytes
		p.exec("TRUNCATE t")
		resume := p.untilSweep()
		p.take()
		p.exec("INSERT INTO t VALUES (2, 0)")
		p.untilRecords(1)
		require.Equal(t, keyBytes == 1, p.feed().sweep.isFull())
		p.exec("INSERT INTO t VALUES (11, 0)")
		require.NoError(t, p.step())
		require.NoError(t, p.step())
		resume()
		p.expectEqual()
		require.NotContains(t, deletedKeys(p.records), "2")
		require.Contains(t, deletedKeys(p.records), "1")
		startOver(p)
	}
}

func TestDriftDuringARepairCausesAnotherOne(t *testing.T) {
	p := captured(t, leavesT)
	p.exec("DROP TABLE t1")
	resume := p.untilSweep()
	p.exec("TRUNCATE t")
	require.NoError(t, p.until(func() bool { return p.source.session.pos.Drifts["t"].Again }))
	resume()
	p.expectEqual()
	require.Equal(t, []string{"1", "11", "2"}, deletedKeys(p.records))
	startOver(p)
}

// No row may be deleted while its table has it, so each tombstone must belong to a row that the test has removed.
func TestRepairsAreExactAmongWritesAndCrashes(t *testing.T) {
	for seed := range uint64(3) {
		p := captured(t, []string{leavesT, rootT}[seed%2]+"; INSERT INTO t SELECT n, 0 FROM generate_series(20, 49) n")
		p.source.batchRecords, p.source.keyBytes = 4, 3*stalekeys.KeyOverhead
		random := rand.New(rand.NewPCG(seed, 103))
		for i := range 200 {
			switch n, id := random.IntN(40), random.IntN(20); {
			case n < 10:
				p.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET n = excluded.n", id, i))
			case n < 13:
				p.exec(fmt.Sprint("DELETE FROM t WHERE id = ", id))
			case n < 14: // a copy may hold a lock
				_, _ = p.pool.Exec(t.Context(), "SET LOCAL lock_timeout = 20; DROP TABLE t1; "+
					"CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (10)")
			case n < 15:
				p.crash()
			default:
				require.NoError(t, p.step())
			}
		}
		p.expectEqual()
		for _, key := range deletedKeys(p.records) {
			require.Regexp(t, `^1?\d$`, key)
		}
		startOver(p)
	}
}

func TestSharedTopicIsSweptOnlyAfterAllItsCopies(t *testing.T) {
	p := captureTables(t, plainT, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (3); ALTER PUBLICATION pub ADD TABLE u")
	p.topics["public.u"], p.source.options.DistinctKeys = "t", []string{"t"}
	role := p.connectAsReader()
	p.exec("GRANT SELECT ON t, u TO " + role)
	require.NoError(t, p.catchUp())
	p.take()
	p.exec("REVOKE SELECT ON u FROM "+role, "TRUNCATE t")
	problem := p.expectProblem("cannot copy table public.u")
	p.expect()
	p.runAdvice(problem)
	p.expect(`t snapshot 3 {"id":3}`, "t delete 1", "t delete 11", "t delete 2")
	startOver(p)
}

func TestRepairThatCannotReadItsTopicIsReportedAndTheCaptureContinues(t *testing.T) {
	p := captured(t, leavesT)
	p.unreadable = kerr.TopicAuthorizationFailed
	p.exec("DROP TABLE t1")
	p.expectWarning("cannot delete the rows", "Read ACL")
	p.take()
	p.exec("INSERT INTO t VALUES (12, 12)")
	p.expect(`t insert 12 {"id":12,"n":12}`)
	p.unreadable = nil
	p.untilRecords(2)
	p.expect("t delete 1", "t delete 2")
	require.Empty(t, p.problems)
	startOver(p)
}

func TestRepairBeginsAgainInARecreatedTopic(t *testing.T) {
	p := captured(t, leavesT)
	p.exec("DROP TABLE t1")
	p.untilSweep()
	p.crash()
	p.topicID, p.log, p.records = "another", nil, nil
	p.expect(`t snapshot 11 {"id":11,"n":11}`)
	startOver(p)
}

func TestDriftFromBeforeTheUpgradeIsRepairedOnlyOnRequest(t *testing.T) {
	p := captured(t, leavesT)
	p.exec("DROP TABLE t1")
	require.NoError(t, p.step())
	p.crash()
	require.Contains(t, string(p.position), `"repairable"`)
	p.position = regexp.MustCompile(`,"(repairable":true|publication":\d+|mark":\{[^}]*})`).ReplaceAll(p.position, nil)
	p.expectWarning("topic t may differ", "was dropped")
	p.exec("ALTER TABLE t RENAME n TO m") // a copy alone deletes nothing
	problem := p.expectWarning("topic t may differ")
	require.Empty(t, deletedKeys(p.records))
	p.runAdvice(problem)
	p.expectEqual()
	startOver(p)
}

func TestRowsThatTheUserKeepsSurviveALaterDrift(t *testing.T) {
	for advice, c := range map[string]struct{ keep, release remedyAction }{
		"remove the topic's entries": {
			func(p *pipeline) {
				p.source.options.AcceptDrift = []string{"t@" + p.query("SELECT pg_current_wal_insert_lsn()::text")[0]}
			},
			func(p *pipeline) { p.with(func(o *Options) { o.AcceptDrift = nil }) },
		},
		"ALTER PUBLICATION": {
			running("ALTER PUBLICATION pub SET (publish = 'insert, update, delete')"),
			func(p *pipeline) { p.runAdvice(p.problems[0]) },
		},
	} {
		p := captured(t, leavesT+emptyPartition)
		p.take()
		p.exec("TRUNCATE t1")
		c.keep(p)
		p.expect()
		require.Empty(t, p.problems)
		p.exec("DROP TABLE t2")
		p.expectWarning("topic t may differ", advice)
		p.expect()
		c.release(p)
		p.expect("t delete 1", "t delete 11", "t delete 2")
		startOver(p)
	}
}

func TestRepairInDebeziumsFormat(t *testing.T) {
	for _, noTombstones := range []bool{false, true} {
		p := captured(t, plainT, inDebeziumFormat, func(o *Options) { o.Debezium.NoTombstones = noTombstones })
		p.log = append(p.log, // from the connector that the source has replaced
			&kgo.Record{Topic: "t", Key: []byte(`{"id":7}`), Value: []byte(`{"op":"c"}`)},
			&kgo.Record{Topic: "t", Key: []byte(`{"id":8}`), Value: []byte(`{"op":"d"}`)})
		p.exec("DELETE FROM t WHERE id > 1")
		p.events()
		p.exec("TRUNCATE t")
		require.NoError(t, p.catchUp())
		var values []string
		for _, r := range p.records {
			before, _, _ := strings.Cut(string(r.Value), `,"source"`)
			require.True(t, r.Value == nil || strings.Contains(string(r.Value), `"op":"d"`))
			values = append(values, string(r.Key)+before)
		}
		want := []string{`{"id":1}{"before":{"id":1},"after":null`, `{"id":1}`, `{"id":7}{"before":{"id":7},"after":null`, `{"id":7}`}
		if noTombstones {
			want = []string{want[0], want[2]}
		}
		require.Equal(t, want, values)
		startOver(p)
	}
}

func TestRepairDoesNotDeleteTheRowsOfAnotherSource(t *testing.T) {
	for _, at := range []string{"0/1", "FF/0"} { // behind and ahead of this source's log
		p := captured(t, leavesT)
		p.log = append(p.log, &kgo.Record{Topic: "t", Key: []byte("7"), Value: []byte(`{"id":7}`),
			Headers: []kgo.RecordHeader{{Key: LSNHeader, Value: []byte(at)}}})
		p.exec("DROP TABLE t1")
		p.expectWarning("the rows of another source", "AcceptDrift")
		require.Empty(t, deletedKeys(p.records))
		p.take()
		mapToNewTopic(p)
		p.expect(`new snapshot 11 {"id":11,"n":11}`)
		require.Empty(t, p.problems)
		startOver(p)
	}
}

func TestRedrivenRecordIsNoSignOfAnotherSource(t *testing.T) {
	p := captured(t, leavesT)
	p.exec("UPDATE t SET n = 0")
	p.expectEqual()
	redriven := *p.log[0]
	redriven.Headers = append(slices.Clone(redriven.Headers), kgo.RecordHeader{Key: flow.HeaderOrigin, Value: []byte("t")})
	p.log = append(p.log, &redriven)
	p.exec("DROP TABLE t1")
	p.expectEqual()
	require.Empty(t, p.problems)
	startOver(p)
}

// debezium.Table decodes each of these pairs of keys as one, so it would lose a row when the old key is deleted after the copy.
func TestRepairInDebeziumsFormatDeletesNoOtherFormOfALiveKey(t *testing.T) {
	p := captured(t, plainT, inDebeziumFormat)
	p.take()
	p.exec("ALTER TABLE t ALTER id TYPE text")
	p.expectStop("key column id", "new topic")
	require.Empty(t, p.records)
	startOver(p)

	for _, key := range []string{`{"schema":{},"payload":{"id":11}}`, `{"former_id":11}`} { // from the connector
		p := captured(t, rootT, inDebeziumFormat)
		p.log = append(p.log, &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"op":"c"}`)})
		p.exec("DROP TABLE t1")
		p.expectWarning("has a schema or another column name", "new topic")
		require.Empty(t, deletedKeys(p.records))
		startOver(p)
	}
}

func TestKeyThatStaysAStringIsRepairedInDebeziumsFormat(t *testing.T) {
	p := captured(t, "CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id mood PRIMARY KEY); INSERT INTO t VALUES ('ok');"+publishT,
		inDebeziumFormat)
	for _, migration := range []string{"ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'", "ALTER TABLE t ALTER id TYPE text"} {
		p.exec(migration)
		require.NoError(t, p.catchUp())
		require.Empty(t, p.problems)
		require.Equal(t, []string{`{"id":"ok"}`}, deletedKeys(p.records))
	}
	startOver(p)
}

func TestErrorAboutACursorDoesNotShowIt(t *testing.T) {
	p := captured(t, plainT)
	p.expectEqual()
	f := p.feed()
	_, err := f.sortAfter(t.Context(), f.published.tables[0], []string{"ann@example.com"}, [][]string{{"1"}})
	require.ErrorContains(t, err, "invalid input syntax")
	require.NotContains(t, p.source.report(err).Error(), "ann@")
	startOver(p)
}
