package postgres

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// The pooler resets the server's session after each transaction, so nothing may depend on session state.
func TestAllQueryModesWithAndWithoutPgBouncer(t *testing.T) {
	server := pgtest.Shared(t)
	bouncer := server.Bouncer(t, "server_reset_query=DISCARD ALL", "server_reset_query_always=1")
	direct := server.Pool(t)
	for _, mode := range pgtest.QueryExecModes {
		for route, pool := range map[string]*pgxpool.Pool{"direct": pgtest.InMode(t, direct, mode), "pooled": bouncer.Pool(t, direct, mode)} {
			t.Run(fmt.Sprint(route, " ", mode), func(t *testing.T) {
				execute(t, direct, "DROP SCHEMA public CASCADE; CREATE SCHEMA public", sums[0], sums[1], viewsTable,
					nodesTable+orderSchemas["self cascade"])
				db := New(pool)
				views, nodes := Upsert(db, "views", toView, Once("x", toEvent)), Upsert(db, "nodes", toNode)
				add := Batch(db, func(ctx context.Context, tx pgx.Tx, _ records) error {
					_, err := tx.Exec(ctx, "UPDATE sums SET n = n + 1")
					return err
				})
				for range 2 {
					write(t, views, record{Key: "a", Value: 1}, record{Key: "b", Value: 2})
					require.True(t, isPermanent(try(nodes, nodeRecord{Key: "1", Value: node{Parent: pointerTo("9")}})))
					write(t, nodes, nodeRecord{Key: "1"}, nodeRecord{Key: "2"}, nodeRecord{Key: "1", Deleted: true})
					write(t, add, record{})
				}
				require.Equal(t, "3 2 2", one[string](t, direct,
					"SELECT concat_ws(' ', (SELECT sum(views) FROM views), (SELECT string_agg(id, ',') FROM nodes), n) FROM sums"))
			})
			pool.Close()
		}
	}
}

func TestBatchExplainsPreparedStatementsBehindPgBouncer(t *testing.T) {
	server := pgtest.Shared(t)
	bouncer := server.Bouncer(t, "server_reset_query=DISCARD ALL", "server_reset_query_always=1")
	db := sum(New(bouncer.Pool(t, server.Pool(t, sums...), pgx.QueryExecModeCacheStatement)))
	write(t, db, record{Value: 1})
	err := try(db, record{Value: 1})
	require.ErrorContains(t, err, "add default_query_exec_mode=exec")
	require.False(t, isPermanent(err), err)
}
