package stream

import (
	"context"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/restorejob"
)

func init() {
	jobCommands[restorejob.Command] = withArgs(func(ctx context.Context, _ *Topology, job *command.Job, o restorejob.Options) error {
		return restorejob.Run(ctx, job, o)
	})
}
