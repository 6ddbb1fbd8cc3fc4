package keystore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/shred"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

var oldMaster, newMaster = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)

func open(t *testing.T, pool *pgxpool.Pool, master []byte, opts ...Option) *Store {
	t.Helper()
	s, err := New(postgres.New(pool), master, opts...)
	require.NoError(t, err)
	s.timeout = 5 * time.Minute
	return s
}

func execute(t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	_, err := pool.Exec(t.Context(), sql)
	require.NoError(t, err)
}

func seal(t *testing.T, k shred.Keys, subject string) shred.Sealed[string] {
	t.Helper()
	sealed, err := shred.Seal(t.Context(), k, subject, "of "+subject)
	require.NoError(t, err)
	return sealed
}

// opened returns the value, or "erased".
func opened(t *testing.T, k shred.Keys, sealed shred.Sealed[string]) string {
	t.Helper()
	v, erased, err := sealed.Open(t.Context(), k)
	require.NoError(t, err)
	if erased {
		return "erased"
	}
	return v
}

func requireTemporary(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorContains(t, err, text)
	require.True(t, flow.IsTransient(err) && !flow.IsPermanent(err), "%v", err)
}

func TestNewRejectsInvalidArguments(t *testing.T) {
	db := postgres.New(nil)
	for want, opt := range map[string]Option{"has 3 bytes": OtherMasterKeys([]byte("abc")), "neither may be negative": Cache(-1, 0)} {
		_, err := New(db, oldMaster, opt)
		require.ErrorContains(t, err, want)
	}
	_, err := New(db, nil)
	require.ErrorContains(t, err, "has 0 bytes")
	_, err = New(nil, oldMaster)
	require.ErrorContains(t, err, "the DB is nil")
}

func TestErasureAndCaching(t *testing.T) {
	pool, ctx := pgtest.Shared(t).Pool(t), t.Context()
	eraser, caching := open(t, pool, oldMaster, Cache(10, time.Hour)), open(t, pool, oldMaster, Cache(10, time.Hour))
	brief := open(t, pool, oldMaster, Cache(10, time.Millisecond))
	const subject = "any text: '\x00\xff"
	sealed, other := seal(t, eraser, subject), seal(t, eraser, "other")
	for _, s := range []*Store{eraser, caching, brief} {
		require.Equal(t, "of "+subject, opened(t, s, sealed))
	}
	for range 2 {
		require.NoError(t, eraser.Erase(ctx, subject))
		require.Equal(t, "erased", opened(t, eraser, sealed))
	}
	require.Equal(t, "of "+subject, opened(t, caching, sealed), "until its TTL has passed")
	require.Eventually(t, func() bool { _, erased, _ := sealed.Open(ctx, brief); return erased }, 3*time.Minute, time.Millisecond)
	require.Equal(t, "of other", opened(t, brief, other))

	require.NoError(t, eraser.Erase(ctx, "never seen"))
	for _, subject := range []string{subject, "never seen"} {
		_, _, err := brief.For(ctx, subject)
		require.ErrorIs(t, err, shred.ErrErased)
	}
	for _, id := range []string{"", "'", uuid.New().String()} {
		_, err := eraser.Get(ctx, id)
		require.ErrorIs(t, err, shred.ErrUnknownKey)
	}
	_, _, err := eraser.For(ctx, "")
	require.ErrorContains(t, errors.Join(err, eraser.Erase(ctx, "")), "the subject is empty\nthe subject is empty")
}

func TestConcurrentForEraseAndRewrap(t *testing.T) {
	pool, ctx := pgtest.Shared(t).Pool(t), t.Context()
	execute(t, pool, fmt.Sprintf("ALTER DATABASE %s SET default_transaction_isolation = serializable", pool.Config().ConnConfig.Database))
	pool.Reset()
	stores := []*Store{open(t, pool, oldMaster, OtherMasterKeys(newMaster)), open(t, pool, newMaster, OtherMasterKeys(oldMaster))}
	for n := range 40 {
		subject, isErased := strconv.Itoa(n), n%2 == 1
		var calls sync.WaitGroup
		var ids sync.Map
		for i := range 4 {
			calls.Go(func() {
				id, key, err := stores[i%2].For(ctx, subject)
				if !(isErased && errors.Is(err, shred.ErrErased)) && assert.NoError(t, err) {
					first, _ := ids.LoadOrStore("key", id+string(key))
					assert.Equal(t, first, id+string(key), "one subject got two keys")
				}
			})
		}
		calls.Go(func() { _, err := stores[1].Rewrap(ctx); assert.NoError(t, err) })
		if isErased {
			calls.Go(func() { assert.NoError(t, stores[0].Erase(ctx, subject)) })
		}
		calls.Wait()
		for _, s := range []*Store{stores[0], open(t, pool, newMaster, OtherMasterKeys(oldMaster))} {
			id, key, err := s.For(ctx, subject)
			if first, _ := ids.Load("key"); isErased {
				require.ErrorIs(t, err, shred.ErrErased)
			} else {
				require.Equal(t, first, id+string(key))
			}
		}
	}
}

func TestRewrapDoesNotRestoreAKeyThatIsBeingErased(t *testing.T) {
	pool, ctx := pgtest.Shared(t).Pool(t), t.Context()
	sealed, rotated := seal(t, open(t, pool, oldMaster), "a"), open(t, pool, newMaster, OtherMasterKeys(oldMaster))
	erasing, err := pool.Begin(ctx)
	require.NoError(t, err)
	defer erasing.Rollback(context.Background())
	_, err = erasing.Exec(ctx, "UPDATE weir_keys SET master = NULL, wrapped = NULL, erased_at = now()")
	require.NoError(t, err)
	var rewrapping sync.WaitGroup
	rewrapping.Go(func() {
		changed, err := rotated.Rewrap(ctx)
		assert.Equal(t, []any{0, nil}, []any{changed, err})
	})
	require.Eventually(t, func() (isWaiting bool) {
		const waiting = "SELECT true FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
		_ = pool.QueryRow(ctx, waiting).Scan(&isWaiting)
		return isWaiting
	}, 3*time.Minute, 5*time.Millisecond)
	require.NoError(t, erasing.Commit(ctx))
	rewrapping.Wait()
	require.Equal(t, "erased", opened(t, rotated, sealed))
}

func TestMasterKeyRotation(t *testing.T) {
	pool, ctx := pgtest.Shared(t).Pool(t), t.Context()
	before, after := open(t, pool, oldMaster), open(t, pool, newMaster)
	var sealed []shred.Sealed[string]
	for n := range rewrapBatch + 2 {
		sealed = append(sealed, seal(t, before, strconv.Itoa(n)))
	}
	require.NoError(t, before.Erase(ctx, "0"))
	requireTemporary(t, after.Check(ctx), "add the other with OtherMasterKeys")
	_, _, err := sealed[1].Open(ctx, after)
	requireTemporary(t, err, "is encrypted with master key")
	_, err = after.Rewrap(ctx)
	requireTemporary(t, err, "is encrypted with master key")

	during := open(t, pool, newMaster, OtherMasterKeys(oldMaster))
	require.NoError(t, during.Check(ctx))
	for _, want := range []int{rewrapBatch + 1, 0} {
		changed, err := during.Rewrap(ctx)
		require.Equal(t, []any{want, nil}, []any{changed, err})
	}
	require.NoError(t, after.Check(ctx))
	require.Equal(t, "erased", opened(t, after, sealed[0]))
	for n := 1; n < len(sealed); n++ {
		require.Equal(t, "of "+strconv.Itoa(n), opened(t, after, sealed[n]))
	}
	requireTemporary(t, open(t, pool, oldMaster).Check(ctx), "is encrypted with master key")
}

func TestTableProblemsAreReported(t *testing.T) {
	pool, ctx := pgtest.Shared(t).Pool(t), t.Context()
	withoutDDL, err := New(postgres.New(pool, postgres.WithoutDDL()), oldMaster)
	require.NoError(t, err)
	requireTemporary(t, withoutDDL.Check(ctx), "weir_keys")
	execute(t, pool, "CREATE TABLE weir_keys (subject text)")
	s := open(t, pool, oldMaster, Cache(0, 0))
	_, _, err = s.For(ctx, "a")
	requireTemporary(t, err, "its definition must be")

	execute(t, pool, "DROP TABLE weir_keys;"+Schema)
	a := seal(t, s, "a")
	seal(t, s, "b")
	execute(t, pool, "UPDATE weir_keys SET wrapped = (SELECT wrapped FROM weir_keys WHERE subject = sha256('b'))")
	_, _, err = a.Open(ctx, s)
	requireTemporary(t, err, "is corrupt")

	execute(t, pool, `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER keep BEFORE UPDATE ON weir_keys FOR EACH ROW EXECUTE FUNCTION keep()`)
	requireTemporary(t, s.Erase(ctx, "b"), "still in weir_keys")
}

func TestKeysAndErasuresSurviveACrash(t *testing.T) {
	server := pgtest.Start(t, "synchronous_commit=off", "wal_writer_delay=10000", "wal_writer_flush_after=1GB")
	pool := server.Pool(t)
	s := open(t, pool, oldMaster, Cache(0, 0))
	sealed := seal(t, s, "a")
	for _, want := range []string{"of a", "erased"} {
		require.NoError(t, server.Kill9())
		_, erased, err := sealed.Open(t.Context(), s)
		requireTemporary(t, err, "key store")
		require.False(t, erased)
		require.NoError(t, server.Restart())
		pool.Reset()
		require.Equal(t, want, opened(t, s, sealed))
		require.NoError(t, s.Erase(t.Context(), "a"))
	}
}
