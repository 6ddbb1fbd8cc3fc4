package stream

import (
	"context"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/settings"
	"github.com/weirstream/weir/internal/runtime/engine"
	"github.com/weirstream/weir/internal/runtime/hooks"
)

// deployAndRun deploys the app's release if the settings ask for that, and then calls run. out receives the plan and the progress.
func (a *App) deployAndRun(ctx context.Context, v settings.Values, out io.Writer, run func(context.Context) error) error {
	opts := deploy.OptionsOf(v)
	if err := opts.Check(); err != nil {
		return &usageError{err}
	}
	if opts.Dest == "" {
		return run(ctx)
	}
	e := a.engine.(*engine.Engine)
	e.ReportDeploying()
	job := e.CommandJob()
	job.Out, job.Progress, opts.AtStartup, opts.LeaveTrash = out, out, true, true
	if hook := hooks.Main.Deploy; hook != nil {
		opts.Hook = func(p restore.Point) error { return hook(string(p)) }
	}
	done, err := deploy.Run(ctx, job, opts)
	if err != nil {
		return err
	}
	defer opts.EmptyTrash()()
	if err = run(ctx); err != nil && done != nil && done.Undoes == "" {
		return fmt.Errorf("%w\nTo undo the deployment, start the previous release with the setting rollback=%s", err, done.ID)
	}
	return err
}
