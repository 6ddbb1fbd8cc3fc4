package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/shop"
)

func (b *bench) stateDir() string   { return filepath.Join(b.dir, "state") }
func (b *bench) savepoints() string { return filepath.Join(b.dir, "savepoints") }

func (b *bench) start(name string, cmd *exec.Cmd) (*proc.Child, error) {
	cmd.Env = append(cmd.Env, "WEIR_LOG_LEVEL="+b.logLevel, "TMPDIR="+b.dir)
	cmd.Stdout, cmd.Stderr = os.Stderr, &lineWriter{name: name, timeline: &b.timeline}
	return proc.Start(cmd)
}

func (b *bench) startInstance(ctx context.Context, i int, r shop.Release) error {
	name := fmt.Sprint(i + 1)
	c, err := b.start(name, b.shop.Command(ctx, r, "WEIR_STATE_DIR="+filepath.Join(b.stateDir(), name)))
	if err != nil {
		return err
	}
	b.instances[i] = c
	go func() {
		if c.ExitCode() > 0 {
			b.fail(fmt.Errorf("instance %s has failed: %w", name, c.Wait()))
		}
	}()
	return nil
}

func (b *bench) stopInstances() error {
	b.timeline.add("stopping all instances")
	var g errgroup.Group
	for _, c := range b.instances {
		if c != nil && c.Alive() {
			g.Go(c.Stop)
		}
	}
	return g.Wait()
}

// replaceInstances starts a release in the directories of the running one, and waits until it has caught up.
func (b *bench) replaceInstances(ctx context.Context, r shop.Release) error {
	defer deploy.Options{Dir: b.stateDir()}.EmptyTrash()()
	if err := b.stopInstances(); err != nil {
		return err
	}
	b.timeline.add(fmt.Sprintf("starting the instances of release %q", r))
	for i := range b.instances {
		if err := b.startInstance(ctx, i, r); err != nil {
			return err
		}
	}
	return b.shop.AwaitProcessed(ctx, r)
}

// deploy runs the command of the job's binary that streamrun run --deploy runs.
func (b *bench) deploy(ctx context.Context, r shop.Release, opts deploy.Options) error {
	opts.Dest, opts.Dir, opts.LeaveTrash = b.savepoints(), b.stateDir(), true
	args, _ := json.Marshal(opts) // plain data cannot fail
	request, _ := json.Marshal(command.Request{Name: deploy.Command, Args: args})
	b.timeline.add(fmt.Sprintf("deploying release %q", r))
	c, err := b.start("deploy", b.shop.Command(ctx, r, command.Variable+"="+string(request)))
	if err != nil {
		return err
	}
	return c.Wait()
}

// deployUntilKilled deploys at startup, in a process that kills itself where its flag says.
func (b *bench) deployUntilKilled(ctx context.Context, flag string) error {
	b.timeline.add("deploying with " + flag)
	cmd := b.shop.Command(ctx, shop.Backfilled, "WEIR_DEPLOY="+b.savepoints(), "WEIR_STATE_DIR="+b.stateDir())
	cmd.Args = append(cmd.Args, flag)
	c, err := b.start("deploy", cmd)
	if err != nil {
		return err
	}
	if !c.ExitsWithin(ctx, b.shop.Timeout) {
		return fmt.Errorf("the deployment has not reached %s within %v", flag, b.shop.Timeout)
	}
	if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		return fmt.Errorf("the deployment has ended before %s: %v", flag, cmd.ProcessState)
	}
	return nil
}
