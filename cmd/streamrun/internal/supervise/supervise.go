// Package supervise runs the instances of a job as child processes and restarts them when they crash.
package supervise

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/program"
	"github.com/weirstream/weir/internal/sys/process"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A Supervisor runs the instances of a job.
type Supervisor struct {
	Program   *program.Program
	Instances []*Instance

	MaxCrashes  int           // Run fails if an instance crashes more often than this within Window
	Window      time.Duration // period over which crashes are counted
	Backoff     time.Duration // initial restart delay; doubles after each crash
	StopTimeout time.Duration // time between SIGTERM and SIGKILL
	Interactive bool          // report failures immediately; restart only processes killed by a signal

	Out, ErrOut io.Writer // receive the instances' output; must be safe for concurrent use
	Log         *slog.Logger
}

// An Instance describes one supervised process of a job, across restarts.
type Instance struct {
	Number int // 1-based
	Args   []string
	Env    []string

	crashes []time.Time // crash times within Window; owned by the instance's goroutine
}

// backoffResetAfter is the uptime after which an instance's restart delay is reset.
const backoffResetAfter = time.Minute

// Run runs all instances until ctx is canceled, they all finish, or one fails permanently.
func (s *Supervisor) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, i := range s.Instances {
		g.Go(func() error { return s.supervise(ctx, i) })
	}
	return g.Wait()
}

// supervise runs an instance and restarts it after crashes.
func (s *Supervisor) supervise(ctx context.Context, i *Instance) error {
	backoff := sleep.Backoff{Min: s.Backoff, Max: max(s.Backoff, time.Minute)}
	for ctx.Err() == nil {
		began := time.Now()
		cause, err := s.runProcess(ctx, i)
		var exit *exec.ExitError
		switch {
		case ctx.Err() != nil:
			return err
		case err == nil:
			return nil // the job finished
		case !errors.As(err, &exit):
			return fmt.Errorf("cannot start instance %d: %w", i.Number, err)
		case cause.isConfigError(exit.ExitCode()):
			return fmt.Errorf("instance %d exited because its settings or topology are invalid:\n  %s", i.Number, cli.Indent(cause.reason(), 2))
		case s.Interactive && exit.Exited():
			return fmt.Errorf("the job stopped:\n  %s", cli.Indent(cause.reason(), 2))
		}
		if time.Since(began) >= backoffResetAfter {
			backoff.Reset()
		}
		if s.recordCrash(i) > s.MaxCrashes {
			return fmt.Errorf("instance %d crashed %d times within %v; last error:\n  %s",
				i.Number, len(i.crashes), s.Window, cli.Indent(cause.reason(), 2))
		}
		half := backoff.Next() / 2
		wait := half + rand.N(half+1)
		s.Log.Warn("job crashed; restarting", "instance", i.Number, "status", exit.String(), "in", wait.Round(time.Millisecond))
		_ = sleep.For(ctx, wait) // the loop ends with ctx
	}
	return nil
}

// recordCrash records a crash and returns the number of crashes within Window.
func (s *Supervisor) recordCrash(i *Instance) int {
	now := time.Now()
	i.crashes = append(i.crashes, now)
	for now.Sub(i.crashes[0]) > s.Window {
		i.crashes = i.crashes[1:]
	}
	return len(i.crashes)
}

// runProcess starts a process and waits for it to exit. If ctx is canceled, it stops the process.
func (s *Supervisor) runProcess(ctx context.Context, i *Instance) (cause exitCause, err error) {
	// Pdeathsig fires when the parent thread exits, so keep this thread alive while the child runs.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.Command(s.Program.Path, i.Args...)
	cmd.Env = append(s.Program.Environ(i.Env...), command.ReportFailure+"=1")
	process.Supervise(cmd)
	errOut := &lineWriter{w: s.ErrOut, prefix: s.label(i), hideFailure: s.Interactive}
	cmd.Stdout, cmd.Stderr = &lineWriter{w: s.Out, prefix: s.label(i)}, errOut
	wait, err := process.Start(cmd)
	if err != nil {
		return cause, err
	}
	s.Log.Info("started", "app", s.Program.Job.Topology.App, "instance", i.Number, "pid", cmd.Process.Pid)
	ended := make(chan struct{})
	stopped := make(chan bool, 1)
	go func() { stopped <- s.stop(ctx, cmd.Process, ended) }()
	err = wait()
	close(ended)
	errOut.flush()
	switch killed := <-stopped; {
	case ctx.Err() == nil:
		return errOut.exitCause, err
	case killed:
		return cause, fmt.Errorf("instance %d did not stop within %v and was killed; uncommitted records will be reprocessed",
			i.Number, s.StopTimeout)
	case err != nil && !process.WasTerminated(err): // a job installs its signal handler before it does any work
		return cause, fmt.Errorf("instance %d did not stop cleanly: %w", i.Number, err)
	}
	s.Log.Info("stopped", "instance", i.Number)
	return cause, nil
}

// stop asks p to shut down when ctx is canceled, and kills p after StopTimeout. It returns early if p exits.
func (s *Supervisor) stop(ctx context.Context, p *os.Process, ended <-chan struct{}) (killed bool) {
	select {
	case <-ended:
		return false
	case <-ctx.Done():
	}
	_ = process.Terminate(p) // the process may have just exited
	select {
	case <-ended:
		return false
	case <-time.After(s.StopTimeout):
		return p.Kill() == nil
	}
}

// lineWriter forwards complete lines with a prefix and tracks the lines that explain the process's exit.
type lineWriter struct {
	w           io.Writer
	prefix      string
	hideFailure bool // omit the job's final error, which the supervisor reports itself
	partial     []byte
	exitCause
}

// maxLineBytes is the buffer size at which an unterminated line is forwarded.
const maxLineBytes = 64 << 10

func (l *lineWriter) Write(b []byte) (int, error) {
	l.partial = append(l.partial, b...)
	for {
		end := bytes.IndexByte(l.partial, '\n')
		if end < 0 && len(l.partial) < maxLineBytes {
			return len(b), nil
		}
		if end < 0 {
			end = len(l.partial) - 1
		}
		line := string(l.partial[:end+1])
		l.partial = l.partial[end+1:]
		if kind := l.observe(line); kind == reportLine || kind == failureLine && l.hideFailure {
			continue
		}
		if _, err := io.WriteString(l.w, l.prefix+line); err != nil {
			return 0, err
		}
	}
}

// flush forwards any unterminated last line.
func (l *lineWriter) flush() {
	if len(l.partial) > 0 {
		_, _ = l.Write([]byte("\n"))
	}
}

// label returns the prefix of an instance's output lines, or "" if there is only one instance.
func (s *Supervisor) label(i *Instance) string {
	if len(s.Instances) == 1 {
		return ""
	}
	return fmt.Sprintf("[%d] ", i.Number)
}
