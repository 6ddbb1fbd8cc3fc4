package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/errclass"
)

// ownDeployment is what remains of the deployment at startup while the instance runs.
type ownDeployment struct {
	done       *inventory.Deployment // nil if there was nothing to deploy
	awaitTrash func()                // nil unless the scratch space is being deleted
}

// deploy deploys the instance's release, if the settings ask for that. It follows every check that needs no state, so that a release
// that cannot start does not stop the deployed one. It precedes the opening of the database, whose memory a side run uses.
func (e *Engine) deploy(ctx context.Context) (err error) {
	opts := e.cfg.Deploy
	if opts.Dest == "" {
		return nil
	}
	if err := e.queries.CheckPort(); err != nil {
		return err
	}
	e.health.setPhase("for its deployment")
	opts.Dir, opts.Instance, opts.AtStartup, opts.LeaveTrash = e.cfg.StateDir, e.cfg.Instance, true, true
	if hook := e.cfg.Replaced.Deploy; hook != nil {
		opts.Hook = func(p restore.Point) error { return hook(string(p)) }
	}
	if e.deployment.done, err = deploy.Run(ctx, e.CommandJob().Logged("deployment"), opts); err != nil {
		return err
	}
	e.deployment.awaitTrash = opts.EmptyTrash()
	if opts.Hook != nil {
		return opts.Hook(deploy.BeforeStart)
	}
	return nil
}

// finish waits until the scratch space is deleted. If the release has failed after deploying itself, it adds the way back to result.
func (d ownDeployment) finish(result error) error {
	if d.awaitTrash != nil {
		d.awaitTrash()
	}
	if result == nil || d.done == nil || d.done.Undoes != "" || errors.Is(result, errclass.ErrTryAgain) {
		return result
	}
	return fmt.Errorf("%w\nTo undo the deployment, start the previous release with the setting rollback=%s", result, d.done.ID)
}
