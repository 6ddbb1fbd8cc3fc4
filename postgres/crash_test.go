package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

type (
	record  = stream.Record[string, int64]
	records = []record
)

// sum returns a sink that adds up values, which exposes duplicated and lost records.
func sum(db *DB) stream.Database[string, int64] {
	return Batch(db, func(ctx context.Context, tx pgx.Tx, records records) error {
		for _, r := range records {
			if _, err := tx.Exec(ctx, "UPDATE sums SET n = n + $1", r.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

var sums = []string{"CREATE TABLE sums (n bigint)", "INSERT INTO sums VALUES (0)"}

// follow applies all records as the engine does, claiming the log again after each failure.
func follow(ctx context.Context, random *rand.Rand, db stream.Database[string, int64], log stream.Log, all records) error {
	for {
		c, err := db.Claim(ctx, log)
		for err == nil {
			from := int(c.Position + 1)
			if from == len(all) {
				return nil
			}
			to := min(len(all), from+1+random.IntN(20))
			err = db.Apply(ctx, c, all[from:to], int64(to-1))
			c.Position = int64(to - 1)
		}
		if isPermanent(err) || ctx.Err() != nil {
			return err
		}
	}
}

// Two instances apply the same log and fence each other while the server crashes repeatedly.
func TestExactlyOnceAcrossServerCrashes(t *testing.T) {
	server := pgtest.Start(t)
	pool := server.Pool(t, sums...)
	all := make(records, 2000)
	want := 0
	for i := range all {
		all[i].Value = int64(i)
		want += i
	}
	require.NoError(t, sum(New(pool)).Check(t.Context()))
	var instances sync.WaitGroup
	var fenced atomic.Int64
	errs := make(chan error, 2)
	for range 2 {
		random := tier.Random(t)
		instances.Go(func() {
			errs <- follow(t.Context(), random, counting{sum(New(pool)), &fenced}, stream.Log{Topic: "t"}, all)
		})
	}
	for range 3 {
		at := one[int](t, pool, "SELECT coalesce(max(position), 0) FROM weir_positions")
		require.Eventually(t, func() bool {
			var now int
			err := pool.QueryRow(t.Context(), "SELECT coalesce(max(position), 0) FROM weir_positions").Scan(&now)
			return err == nil && (now > at+100 || now == len(all)-1)
		}, time.Minute, time.Millisecond)
		require.NoError(t, server.Kill9())
		require.NoError(t, server.Restart())
		require.Eventually(t, func() bool { return pool.Ping(t.Context()) == nil }, time.Minute, time.Millisecond)
	}
	instances.Wait()
	require.NoError(t, errors.Join(<-errs, <-errs))
	require.Equal(t, want, one[int](t, pool, "SELECT n FROM sums"))
	require.NotZero(t, fenced.Load(), "the instances never fenced each other")
}

type counting struct {
	stream.Database[string, int64]
	fenced *atomic.Int64
}

func (c counting) Apply(ctx context.Context, claim stream.Claim, records records, position int64) error {
	err := c.Database.Apply(ctx, claim, records, position)
	if errors.Is(err, stream.ErrFenced) {
		c.fenced.Add(1)
	}
	return err
}

// A process paused while sending a statement blocks no one, and writes nothing when it resumes.
func TestWriterPausedMidSendIsFenced(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable)
	config := pool.Config()
	var stuck stall
	config.ConnConfig.DialFunc = stuck.dial
	paused, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer paused.Close()

	many := make(records, 5000)
	for i := range many {
		many[i] = record{Key: time.Duration(i).String(), Value: 1}
	}
	old, log := Upsert(New(paused), "views", toView), stream.Log{Topic: "t"}
	require.NoError(t, old.Check(t.Context()))
	claim, err := old.Claim(t.Context(), log)
	require.NoError(t, err)
	require.NoError(t, old.Apply(t.Context(), claim, many[:1], 0))
	stuck.at = make(chan struct{})
	stuck.resume = make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- old.Apply(t.Context(), claim, many, int64(len(many))) }()
	<-stuck.at

	write(t, Upsert(New(pool), "views", toView), record{Key: "0s", Value: 2})
	next := Upsert(New(pool), "views", toView)
	taken, err := next.Claim(t.Context(), log)
	require.NoError(t, err)
	require.EqualValues(t, 0, taken.Position)
	require.NoError(t, next.Apply(t.Context(), taken, many[:10], 10))
	close(stuck.resume)
	require.ErrorIs(t, <-done, stream.ErrFenced)
	require.Equal(t, 10, one[int](t, pool, "SELECT count(*) FROM views"))
}

// stall is a dialer whose connections pause in the middle of a large write.
type stall struct{ at, resume chan struct{} }

func (s *stall) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, network, addr)
	return &stalling{conn, s}, err
}

type stalling struct {
	net.Conn
	stall *stall
}

func (c *stalling) Write(b []byte) (int, error) {
	if c.stall.resume == nil || len(b) < 10_000 {
		return c.Conn.Write(b)
	}
	const rest = 20 // the final protocol messages, which complete the transaction
	n, err := c.Conn.Write(b[:len(b)-rest])
	close(c.stall.at)
	<-c.stall.resume
	if err != nil {
		return n, err
	}
	m, err := c.Conn.Write(b[n:])
	return n + m, err
}

// A paused Batch function blocks the next owner only until the idle timeout.
func TestPausedInTransaction(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, sums...)
	entered, resume := make(chan struct{}), make(chan struct{})
	old := Batch(New(pool, IdleTimeout(50*time.Millisecond)), func(ctx context.Context, tx pgx.Tx, _ records) error {
		_, err := tx.Exec(ctx, "UPDATE sums SET n = 100")
		close(entered)
		<-resume
		return err
	})
	require.NoError(t, old.Check(t.Context()))
	log := stream.Log{Topic: "t"}
	claim, err := old.Claim(t.Context(), log)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- old.Apply(t.Context(), claim, make(records, 1), 0) }()
	<-entered
	require.NoError(t, follow(t.Context(), tier.Random(t), sum(New(pool)), log, records{{Value: 1}, {Value: 2}}))
	close(resume)
	err = <-done
	require.Error(t, err)
	require.False(t, isPermanent(err), err)
	require.Equal(t, 3, one[int](t, pool, "SELECT n FROM sums"))
}

func TestCommitIsDurableWithoutSynchronousCommit(t *testing.T) {
	server := pgtest.Start(t, "synchronous_commit=off", "wal_writer_delay=10000", "wal_writer_flush_after=1GB")
	pool := server.Pool(t, viewsTable)
	db := Upsert(New(pool), "views", toView)
	require.NoError(t, db.Check(t.Context()))
	claim, err := db.Claim(t.Context(), stream.Log{})
	require.NoError(t, err)
	for i := range int64(20) {
		require.NoError(t, db.Apply(t.Context(), claim, records{{Key: time.Duration(i).String()}}, i))
	}
	require.NoError(t, server.Kill9())
	require.NoError(t, server.Restart())
	pool.Reset()
	require.Equal(t, 20, one[int](t, pool, "SELECT count(*) FROM views"))
}

// After a restore from backup, the writer must resume from the database's position, not from its own.
func TestRestoredBackupIsDetected(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, viewsTable)
	for _, db := range []stream.Database[string, int64]{
		Upsert(New(pool), "views", toView),
		Batch(New(pool), func(context.Context, pgx.Tx, records) error { return nil }),
	} {
		require.NoError(t, db.Check(t.Context()))
		log := stream.Log{Topic: time.Now().String()}
		claim, err := db.Claim(t.Context(), log)
		require.NoError(t, err)
		require.NoError(t, db.Apply(t.Context(), claim, make(records, 1), 5))
		_, err = pool.Exec(t.Context(), "UPDATE weir_positions SET position = 3")
		require.NoError(t, err)
		err = db.Apply(t.Context(), claim, make(records, 1), 6)
		require.ErrorContains(t, err, "PostgreSQL stores the wrong Kafka offset for")
		require.ErrorContains(t, err, fmt.Sprintf("expected offset 5 in epoch %d, found offset 3 in epoch %[1]d;", claim.Epoch))
		require.False(t, isPermanent(err))
		again, err := db.Claim(t.Context(), log)
		require.NoError(t, err)
		require.EqualValues(t, 3, again.Position)
		require.NoError(t, db.Apply(t.Context(), again, make(records, 1), 4))
		// Repeating a write whose response was lost succeeds without effect.
		require.NoError(t, New(pool).write(t.Context(), &session{Conn: connection(t, pool)}, again, 4, statement{}))
	}
}

func connection(t *testing.T, pool *pgxpool.Pool) *pgx.Conn {
	conn, err := pool.Acquire(t.Context())
	require.NoError(t, err)
	t.Cleanup(conn.Release)
	return conn.Conn()
}
