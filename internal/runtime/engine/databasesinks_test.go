package engine

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// If a database accepts the connection but never responds, the check is retried and the wait is logged.
func TestDatabaseCheckRetriesAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		check := func(ctx context.Context) error {
			if attempts++; attempts > 1 {
				return nil
			}
			<-ctx.Done()
			return ctx.Err()
		}
		var log strings.Builder
		cfg := &Config{Log: slog.New(slog.NewTextHandler(&log, nil))}
		require.NoError(t, checkDatabase(t.Context(), cfg, &graph.Node{Name: "rows", Database: &flow.Database{Check: check}}))
		require.Contains(t, log.String(), "waiting for a sink database to become available before starting")
	})
}
