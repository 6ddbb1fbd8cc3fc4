package program

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/sys/process"
)

// Invocation is one run of a command inside a job binary.
type Invocation struct {
	Name     string
	Args     any       // encoded as JSON
	Env      []string  // the job's settings
	Flags    []string  // the job's own flags
	In       io.Reader // for input that is too large for the environment; may be nil
	Out, Err io.Writer
}

// interruptGrace is how long an interrupted command may take to clean up.
const interruptGrace = 30 * time.Second

// Run runs a command inside the job binary. If the command fails, it has printed the reason, and the error is a command.Exit.
func (p *Program) Run(ctx context.Context, in Invocation) error {
	// A binary without the command would ignore the request and start the job.
	if !slices.Contains(p.Job.Commands, in.Name) {
		return fmt.Errorf("job %s does not support %q: it was built with Weir %s; rebuild it with a newer version", p.Name, in.Name, p.Job.Weir)
	}
	args, err := json.Marshal(in.Args)
	if err != nil {
		return err
	}
	request, err := json.Marshal(command.Request{Name: in.Name, Args: args})
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, p.Path, in.Flags...)
	cmd.Env = append(p.Environ(in.Env...), command.Variable+"="+string(request))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in.In, in.Out, in.Err
	process.InterruptOnCancel(cmd)
	cmd.WaitDelay = interruptGrace
	err = process.Run(cmd)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return command.Exit(exit.ExitCode())
	}
	if err != nil {
		return fmt.Errorf("%s of job %s: %w", in.Name, p.Name, err)
	}
	return nil
}
