package engine

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/serde"
)

func TestOnlyAJobWithSQLWaitsOutALongOutageOfItsSerdes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Hour)
		source := &graph.Node{Prepare: func(context.Context, bool) []error {
			if time.Now().Before(end) {
				return []error{serde.Temporary(errors.New("down"))}
			}
			return nil
		}}
		e := &Engine{cfg: &Config{Log: slog.New(slog.DiscardHandler)}, health: &health{}, declared: &graph.Plan{Nodes: []*graph.Node{source}}}
		require.ErrorContains(t, e.prepareSerdes(t.Context(), true), "still unavailable")
		e.declared.SQL = graph.SQLFiles{{Name: "job.sql"}}
		require.NoError(t, e.prepareSerdes(t.Context(), true))
	})
}
