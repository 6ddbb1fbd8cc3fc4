//weir:integration
package pgtest

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestServer(t *testing.T) {
	s := Start(t)
	ctx := context.Background()
	pool := s.Pool(t, "CREATE TABLE t (n int)", "INSERT INTO t VALUES (1)")
	for _, stop := range []func() error{s.Kill9, s.Stop} {
		require.NoError(t, stop())
		require.Error(t, pool.Ping(ctx))
		require.NoError(t, s.Restart())
		var n int
		require.Eventually(t, func() bool { return pool.QueryRow(ctx, "SELECT n FROM t").Scan(&n) == nil }, startTimeout, 1e7)
		require.Equal(t, 1, n)
	}
	require.NoError(t, s.Pause())
	require.NoError(t, s.Resume())
	require.NoError(t, pool.Ping(ctx))
	s.Close()
	_, err := os.Stat(s.Host())
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestBouncerSharesSessionsBetweenClients(t *testing.T) {
	s := Shared(t)
	direct, bouncer := s.Pool(t, "CREATE TABLE t (n int)"), s.Bouncer(t, "default_pool_size=1")
	var sessions [2]int
	for i := range sessions {
		pool := bouncer.Pool(t, direct, pgx.QueryExecModeExec)
		require.NoError(t, pool.QueryRow(t.Context(), "INSERT INTO t VALUES (pg_backend_pid()) RETURNING n").Scan(&sessions[i]))
	}
	require.Equal(t, sessions[0], sessions[1])
}
