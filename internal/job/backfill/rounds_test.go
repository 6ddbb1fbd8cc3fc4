package backfill

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/sink/database"
)

// A joiningInstance has its tasks from the second call of AwaitDatabases on.
type joiningInstance struct {
	command.SideRun
	hasTasks bool
}

func (i *joiningInstance) AwaitDatabases(context.Context) error {
	if i.hasTasks {
		return nil
	}
	i.hasTasks = true
	return database.ErrReassigned
}

func TestRoundWaitsForTheTasksOfItsDatabaseSinks(t *testing.T) {
	r := &Run{instance: &joiningInstance{}}
	require.NoError(t, r.awaitDatabases(t.Context()))
}
