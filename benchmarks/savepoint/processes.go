package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// usage is what one phase took.
type usage struct {
	wall, cpu time.Duration
	rss       int64 // peak, in bytes
}

// A child is a running copy of this program.
type child struct{ *proc.Child }

func (b *bench) start(ctx context.Context, role string, env ...string) (*child, error) {
	self, err := measure.ThisProgram()
	if err != nil {
		return nil, err
	}
	cmd := self.Command(measure.Launch{Brokers: b.brokers})
	cmd.Env = append(append(cmd.Env, roleEnv+"="+role, "WEIR_LOG_LEVEL=warn", "TMPDIR="+b.dir), env...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	c, err := proc.Start(cmd)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, c.Kill)
	return &child{c}, nil
}

func (c *child) wait() (usage, error) {
	err := c.Wait()
	state := c.Cmd.ProcessState
	return usage{time.Since(c.Began), state.UserTime() + state.SystemTime(), int64(state.SysUsage().(*syscall.Rusage).Maxrss) << 10}, err
}

// stop makes a job commit, leave its group and exit.
func (c *child) stop() (usage, error) {
	if err := c.Signal(syscall.SIGUSR1); err != nil {
		return usage{}, fmt.Errorf("the job has ended early: %w", err)
	}
	return c.wait()
}

// command runs a command of the job's binary.
func (b *bench) command(ctx context.Context, name string, args any) (usage, error) {
	encoded, err := json.Marshal(args)
	if err != nil {
		return usage{}, err
	}
	request, err := json.Marshal(command.Request{Name: name, Args: encoded})
	if err != nil {
		return usage{}, err
	}
	c, err := b.start(ctx, roleJob, command.Variable+"="+string(request))
	if err != nil {
		return usage{}, err
	}
	return c.wait()
}

// startJob returns once all tasks are running. The state directory is named by dir.
func (b *bench) startJob(ctx context.Context, dir string) (*child, error) {
	address, err := port.ReserveAddress()
	if err != nil {
		return nil, err
	}
	c, err := b.start(ctx, roleJob, "WEIR_STATE_DIR="+filepath.Join(b.dir, dir), "WEIR_HTTP="+address)
	if err != nil {
		return nil, err
	}
	for {
		if resp, err := http.Get("http://" + address + "/readyz"); err == nil {
			if resp.Body.Close(); resp.StatusCode == http.StatusOK {
				return c, nil
			}
		}
		if !c.Alive() {
			return nil, fmt.Errorf("the job ended before it was ready: %v", c.Cmd.ProcessState)
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
