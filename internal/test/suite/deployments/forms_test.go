package deployments

import (
	"cmp"
	"context"
	"errors"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A form is a way to deploy.
type form string

const (
	byCommand form = "command"  // as streamrun deploy does
	embedded  form = "embedded" // by App.Run with Config.Deploy, beside the running instance
)

// selfDeploying returns an app that calls beforeStart after its deployment, with whether it had anything to do.
func (w *world) selfDeploying(r release, o deploy.Options, beforeStart func(deployed bool) error) *stream.App {
	deployed := false
	hook := func(name string) error {
		point := restore.Point(name)
		if point == deploy.BeforeStart {
			return beforeStart(deployed)
		}
		if deployed = true; o.Hook == nil {
			return nil
		}
		return o.Hook(point)
	}
	return w.build(r, func(cfg *stream.Config) {
		cfg.StateDir = cmp.Or(o.Dir, w.t.TempDir())
		cfg.Deploy, cfg.Rollback, cfg.ReplayOutputs, cfg.ReplayInto = w.dest, o.Rollback, o.ReplayOutputs, o.ReplayInto
		hooks.Override(cfg, hooks.Replacements{Deploy: hook})
	})
}

// tryInRun ends the instance before it starts its workers.
func (w *world) tryInRun(ctx context.Context, r release, o deploy.Options) (done *inventory.Deployment, _ error) {
	errEnded := errors.New("ended after the deployment")
	err := w.selfDeploying(r, o, func(deployed bool) error {
		if deployed {
			done = w.inventory().Deployed
		}
		return errEnded
	}).Run(ctx)
	if errors.Is(err, errEnded) {
		return done, nil
	}
	return nil, cmp.Or(err, ctx.Err())
}

// deployInRun lets the instance go on, in the place of the running one.
func (w *world) deployInRun(r release, o deploy.Options) (id string) {
	w.t.Helper()
	o.Dir = cmp.Or(o.Dir, w.t.TempDir())
	outcome := make(chan bool, 1)
	next := w.selfDeploying(r, o, func(deployed bool) error { outcome <- deployed; return nil })
	run := apptest.Start(w.t, next.Run)
	select {
	case deployed := <-outcome:
		require.True(w.t, deployed, "nothing was deployed")
	case <-run.Running.Done():
		require.FailNow(w.t, "the deployment has failed", "%v", run.Wait())
	}
	if w.run != nil {
		w.app.Leave()
	}
	w.stop()
	w.app, w.run, w.dir = next, run, o.Dir
	kafkatest.Eventually(w.t, timeout, next.Ready)
	return w.inventory().Deployed.ID
}

// refusedOrIdle is refused for a release that a deployment has stopped. An instance of it may only be restarting, so it waits instead.
func (w *world) refusedOrIdle(r release, o deploy.Options, text string) {
	w.t.Helper()
	if w.form == byCommand {
		w.refused(r, o, text)
		return
	}
	releases, logged := w.inventory().Releases, len(w.log.String())
	run := apptest.Start(w.t, w.selfDeploying(r, o, func(bool) error { return nil }).Run)
	w.settle()
	run.Stop()
	require.Contains(w.t, w.log.String()[logged:], "stopped by a deployment")
	require.Equal(w.t, releases, w.inventory().Releases)
}
