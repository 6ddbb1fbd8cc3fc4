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

// A database that takes the connection and does not answer is asked again, and the log says what the app waits for.
func TestDatabaseDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		check := func(ctx context.Context) error {
			if asked++; asked > 1 {
				return nil
			}
			<-ctx.Done()
			return ctx.Err()
		}
		var log strings.Builder
		e := &Engine{cfg: Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
		require.NoError(t, e.checkDatabase(t.Context(), &graph.Node{Name: "rows", Database: &flow.Database{Check: check}}))
		require.Contains(t, log.String(), "the app waits for a database before it starts")
	})
}
