package stream

import (
	"context"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/snapshot"
)

func init() { jobCommands[snapshot.Command] = withArgs(savepointCommand) }

func savepointCommand(ctx context.Context, _ *Topology, job *command.Job, r snapshot.Request) error {
	return snapshot.Run(ctx, job, r)
}
