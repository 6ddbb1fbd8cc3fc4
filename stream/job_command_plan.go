package stream

import (
	"context"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/stateedit"
)

func init() {
	jobCommands[changeplan.Command] = withJob(changeplan.Run)
	jobCommands[stateedit.EditCommand] = withJob(stateedit.Edit)
	jobCommands[stateedit.FormatCommand] = withJob(stateedit.Format)
	jobCommands[stateedit.ConflictsCommand] = withJob(stateedit.Conflicts)
}

// withJob is like withArgs for a command that needs only the job.
func withJob[A any](run func(context.Context, *command.Job, A) error) jobCommand {
	return withArgs(func(ctx context.Context, _ *Topology, job *command.Job, args A) error { return run(ctx, job, args) })
}
