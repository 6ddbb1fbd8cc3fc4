package stream

import (
	"context"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/stateexport"
)

func init() { jobCommands[stateexport.Command] = withArgs(exportState) }

// exportState prints the rows of a store in a savepoint, for streamrun state export.
func exportState(ctx context.Context, _ *Topology, job *command.Job, o stateexport.Options) error {
	return stateexport.Run(ctx, job.Plan, o, job.Out)
}
