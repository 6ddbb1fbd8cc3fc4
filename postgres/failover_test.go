package postgres

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

// The old primary keeps its connections open but turns read-only, and the URL lists both servers.
func TestSinkFollowsFailover(t *testing.T) {
	t.Parallel()
	primary := pgtest.Start(t)
	direct := primary.Pool(t, "CREATE TABLE t (page text, views bigint)")
	standby, database := primary.Standby(t), direct.Config().ConnConfig.Database
	config, err := pgxpool.ParseConfig("user=postgres target_session_attrs=read-write dbname=" + database +
		" host=" + primary.Host() + "," + standby.Host())
	require.NoError(t, err)
	config.MinConns = 4
	top := stream.New("app")
	top.Stream(numbers).Into("t", Insert(New(pgtest.Connect(t, config)), "t", toEntry))
	app := runApp(t, top)
	app.send()
	promoted, err := pgxpool.New(t.Context(), standby.URL(database))
	require.NoError(t, err)
	defer promoted.Close()
	app.awaitRows(promoted, "t")

	execute(t, direct, "ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
	require.NoError(t, standby.Promote())
	app.send()
	app.awaitRows(promoted, "t")
	require.Contains(t, app.log.String(), "is read-only; reconnecting")
}

// One address, like a DNS name, first leads to a standby and later to the primary.
func TestConnectionsToStandbyAreDiscarded(t *testing.T) {
	t.Parallel()
	old := pgtest.Start(t)
	direct := old.Pool(t, append(sums, viewsTable)...)
	require.NoError(t, sum(New(direct)).Check(t.Context()))
	primary := old.Standby(t)
	require.NoError(t, old.Demote(primary))
	require.NoError(t, primary.Promote())
	for _, sink := range []func(*DB) stream.Database[string, int64]{
		sum, func(db *DB) stream.Database[string, int64] { return Upsert(db, "views", toView) },
	} {
		var switched atomic.Bool
		config := direct.Config()
		config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if switched.Load() {
				addr = strings.Replace(addr, old.Host(), primary.Host(), 1)
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		}
		pool := pgtest.Connect(t, config)
		held := []*pgxpool.Conn{}
		for range config.MaxConns {
			conn, err := pool.Acquire(t.Context())
			require.NoError(t, err)
			held = append(held, conn)
		}
		for _, conn := range held {
			conn.Release()
		}
		switched.Store(true)
		db := sink(New(pool))
		err := try(db, record{Value: 1})
		require.ErrorContains(t, err, "is read-only; reconnecting")
		require.False(t, isPermanent(err), err)
		write(t, db, record{Value: 1})
	}
}
