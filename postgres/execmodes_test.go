package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// Connection poolers may not support prepared statements.
func TestWithoutPreparedStatements(t *testing.T) {
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeDescribeExec} {
		base := pgtest.Shared(t).Pool(t, append(sums, viewsTable)...)
		config := base.Config()
		config.ConnConfig.DefaultQueryExecMode = mode
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		write(t, Upsert(New(pool), "views", toView, Once("x", toEvent)), record{Key: "a", Value: 1}, record{Key: "b", Value: 2})
		write(t, sum(New(pool)), record{Value: 3})
		pool.Close()
		require.Equal(t, 3, one[int](t, base, "SELECT sum(views) FROM views"))
		require.Equal(t, 3, one[int](t, base, "SELECT n FROM sums"))
	}
}
