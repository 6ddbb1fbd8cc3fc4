package cdc

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

//weir:race
func TestIdlePublicationReleasesWAL(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.expect()
	require.Contains(t, p.logs.String(), "max_slot_wal_keep_size is not set")
	p.exec("CREATE TABLE busy AS SELECT g, repeat('x', 500) FROM generate_series(1, 4000) g")
	lag, err := p.source.Lag(t.Context())
	require.NoError(t, err)
	require.Greater(t, lag.Bytes, int64(2_000_000))
	require.GreaterOrEqual(t, lag.RetainedBytes, lag.Bytes)

	end := p.query("SELECT pg_current_wal_lsn()::text")[0]
	require.NoError(t, p.until(func() bool {
		p.exec("CHECKPOINT") // logs a point from which decoding can restart, as the server also does every 15 s
		return p.query("SELECT (restart_lsn >= $1::text::pg_lsn)::text FROM pg_replication_slots WHERE slot_name = $2",
			end, p.source.slot)[0] == "true"
	}))
	p.crash()
	p.exec("INSERT INTO t VALUES (1, 1)")
	p.expect(`t insert 1 {"id":1,"n":1}`)
}

//weir:race
func TestStatusUpdatesContinueAndConfirmNothingWhileKafkaIsDown(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id int PRIMARY KEY, body text)", "ALTER TABLE t REPLICA IDENTITY FULL", publishT)
	p.expect()
	committed := p.source.session.committed.String()
	p.exec(fmt.Sprintf("INSERT INTO t SELECT g, repeat('x', 100000) FROM generate_series(1, %d) g", 3*prefetchBytes/100_000))
	require.NoError(t, p.commit()) // from here on, Ingest would be waiting for Kafka
	const sender = " FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = $1"
	p.await("SELECT reply_time > $2::text::timestamptz + interval '1.5 s'"+sender, p.source.slot, p.query("SELECT now()::text")[0])
	require.Equal(t, []string{committed}, p.query("SELECT confirmed_flush_lsn::text"+sender, p.source.slot))
	require.NoError(t, p.source.Ack(t.Context()))
	require.NoError(t, p.catchUp())
	require.Len(t, p.records, 3*prefetchBytes/100_000)
}

//weir:race
func TestSuccessorEvictsAZombieButNoOtherClient(t *testing.T) {
	zombie := captureTables(t, simpleTable, publishT)
	zombie.expect()
	zombie.exec("INSERT INTO t VALUES (1, 1)")
	zombie.expect(`t insert 1 {"id":1,"n":1}`)

	stranger := zombie.successor()
	stranger.position = nil
	err := stranger.step()
	require.ErrorContains(t, err, "each Config.ID needs its own slot")
	require.False(t, flow.IsPermanent(err))

	p := zombie.successor()
	p.exec("INSERT INTO t VALUES (2, 2)")
	p.expect(`t insert 2 {"id":2,"n":2}`)

	// The slot is now ahead of the zombie's position. It must try a commit, which Kafka would refuse, before it reports a gap.
	p.await("SELECT confirmed_flush_lsn > $1::text::pg_lsn FROM pg_replication_slots WHERE slot_name = $2",
		zombie.source.session.committed.String(), p.source.slot)
	stale := zombie.position
	zombie.crash()
	require.NoError(t, zombie.commit())
	require.NotEqual(t, stale, zombie.position)
	require.Empty(t, zombie.records)
}

func TestAdvancedOrDroppedSlotStopsTheSource(t *testing.T) {
	p := captureTables(t, simpleTable, publishT)
	p.expect()
	p.release()
	slot := quoteLiteral(p.source.slot)
	p.exec("INSERT INTO t VALUES (1, 1)", "SELECT pg_replication_slot_advance("+slot+", pg_current_wal_lsn())", "INSERT INTO t VALUES (2, 2)")
	p.expectStop("gap in the log", "new Config.ID")
	p.release()
	p.exec("SELECT pg_drop_replication_slot(" + slot + ")")
	p.expectStop("slot is lost", "new Config.ID")
	p.exec("SELECT pg_create_logical_replication_slot(" + slot + ", 'pgoutput')")
	p.expectStop("gap in the log")
	require.Empty(t, p.take())

	p.release()
	p.position = nil
	p.expect(`t snapshot 1 {"id":1,"n":1}`, `t snapshot 2 {"id":2,"n":2}`)
}

func TestServerFailures(t *testing.T) {
	server := pgtest.Start(t, append(pgtest.Logical, "max_slot_wal_keep_size=64MB")...)
	p := captureTablesOn(t, server, simpleTable, publishT)
	p.expect()
	require.NotContains(t, p.logs.String(), "max_slot_wal_keep_size")
	restarted := func(err error) {
		t.Helper()
		require.NoError(t, err)
		p.pool.Reset()
	}

	// A crash moves the slot back.
	p.exec("INSERT INTO t VALUES (1, 1)")
	p.expect(`t insert 1 {"id":1,"n":1}`)
	restarted(server.Backup())
	p.exec("INSERT INTO t VALUES (2, 2)")
	p.expect(`t insert 2 {"id":2,"n":2}`)

	// A clean shutdown waits until the source has confirmed the log.
	p.exec("CREATE TABLE other ()")
	stopped := make(chan error)
	go func() { stopped <- server.Stop() }()
	for p.step() == nil {
	}
	require.NoError(t, <-stopped)
	restarted(server.Restart())
	p.expect()

	dsn := p.source.dsn
	p.crash()
	p.source.dsn = pgtest.SharedLogical(t).URL("postgres")
	p.expectStop("system ID", "correct the connection string")
	p.source.dsn = dsn

	for range 7 {
		p.exec("INSERT INTO other DEFAULT VALUES", "SELECT pg_switch_wal()")
	}
	p.exec("CHECKPOINT")
	p.expectStop("slot is lost", "max_slot_wal_keep_size")

	// The position is far enough ahead that the restored server cannot overtake it.
	p.exec("SELECT pg_drop_replication_slot(" + quoteLiteral(p.source.slot) + ")")
	p.position = nil
	p.expect(`t snapshot 1 {"id":1,"n":1}`, `t snapshot 2 {"id":2,"n":2}`)
	restarted(server.Restore())
	p.expectStop("the database was restored")
	startOver(p)
	p.expect(`t snapshot 1 {"id":1,"n":1}`)
	p.expectWorking()
}

func TestFailover(t *testing.T) {
	primary := pgtest.Start(t, pgtest.Logical...)
	p := captureTablesOn(t, primary, simpleTable, publishT)
	standby := primary.Standby(t)
	p.expect()
	p.crash()
	shared, end := p.position, p.query("SELECT pg_current_wal_flush_lsn()::text")[0]
	dsn := standby.URL(p.pool.Config().ConnConfig.Database)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	defer pool.Close()
	moved := p.successor()
	moved.pool, moved.source.dsn = pool, dsn
	moved.await("SELECT pg_last_wal_replay_lsn() >= $1::text::pg_lsn", end)
	err = moved.step()
	require.ErrorContains(t, err, "standby")
	require.False(t, flow.IsPermanent(err))

	require.NoError(t, standby.Promote())
	p.exec("INSERT INTO t VALUES (1, 1)")
	p.expect(`t insert 1 {"id":1,"n":1}`)
	moved.exec("INSERT INTO t SELECT g, 0 FROM generate_series(1, 1000) g") // overtakes the position, on another timeline
	moved.position = p.position
	moved.expectStop("on timeline 2", "standby that was behind")
	moved.position = shared
	moved.expectStop("slot is lost", "slot synchronization")
	moved.exec("DELETE FROM t")
	startOver(moved)
	moved.expectWorking()
}
