// Package supervise runs the instances of a job as processes, and starts again
// those that crash.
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
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/job/program"
)

// A Supervisor runs the instances of a job.
type Supervisor struct {
	Program   *program.Program
	Instances []*Instance

	MaxCrashes int           // how many crashes of an instance within Window are too many
	Window     time.Duration // how long a crash counts
	Backoff    time.Duration // the pause before the first start after a crash; it doubles
	Patience   time.Duration // how long a stop may take
	IsWatched  bool          // somebody waits to see what is wrong: only what was killed is started again

	Out, ErrOut io.Writer // what the instances say; several write at once
	Log         *slog.Logger
}

// An Instance is one process, or one after the other.
type Instance struct {
	Number int // from 1
	Args   []string
	Env    []string

	crashes []time.Time // those within the window
}

// steady is how long an instance must have run for its next pause to be short
// again.
const steady = time.Minute

// Run runs all instances until the context ends or one cannot go on.
func (s *Supervisor) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, i := range s.Instances {
		g.Go(func() error { return s.keep(ctx, i) })
	}
	return g.Wait()
}

// keep starts an instance again and again.
func (s *Supervisor) keep(ctx context.Context, i *Instance) error {
	pause := s.Backoff
	for ctx.Err() == nil {
		began := time.Now()
		said, err := s.start(ctx, i)
		var exit *exec.ExitError
		switch {
		case ctx.Err() != nil:
			return err
		case err == nil:
			return nil // it came to its end
		case !errors.As(err, &exit):
			return fmt.Errorf("instance %d cannot be started: %w", i.Number, err)
		case said.isWrong(exit.ExitCode()):
			return fmt.Errorf("instance %d ended because of its settings or topology:\n  %s", i.Number, cli.Indent(said.why(), 2))
		case s.IsWatched && exit.Exited():
			return fmt.Errorf("the job stopped:\n  %s", cli.Indent(said.why(), 2))
		}
		if time.Since(began) >= steady {
			pause = s.Backoff
		}
		if s.crashed(i) > s.MaxCrashes {
			return fmt.Errorf("instance %d crashed %d times within %v, the last time with:\n  %s",
				i.Number, len(i.crashes), s.Window, cli.Indent(said.why(), 2))
		}
		wait := pause/2 + rand.N(pause/2+1)
		s.Log.Warn("the job crashed and is started again", "instance", i.Number, "status", exit.String(), "in", wait.Round(time.Millisecond))
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
		pause = min(2*pause, time.Minute)
	}
	return nil
}

// crashed counts a crash, and returns how many there were within the window.
func (s *Supervisor) crashed(i *Instance) int {
	now := time.Now()
	i.crashes = append(i.crashes, now)
	for now.Sub(i.crashes[0]) > s.Window {
		i.crashes = i.crashes[1:]
	}
	return len(i.crashes)
}

// start runs a process to its end. When the context ends it is asked to stop,
// and killed if it takes too long.
func (s *Supervisor) start(ctx context.Context, i *Instance) (said ending, err error) {
	// What dies with its parent dies with the parent's thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.Command(s.Program.Path, i.Args...)
	cmd.Env = append(os.Environ(), i.Env...)
	cmd.SysProcAttr = apart()
	errOut := &lines{w: s.ErrOut, prefix: s.label(i), isWatched: s.IsWatched}
	cmd.Stdout, cmd.Stderr = &lines{w: s.Out, prefix: s.label(i)}, errOut
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		return said, err
	}
	s.Log.Info("started", "app", s.Program.Job.Topology.App, "instance", i.Number, "pid", cmd.Process.Pid)
	ended := make(chan struct{})
	stopped := make(chan bool, 1)
	go func() { stopped <- s.stop(ctx, cmd.Process, ended) }()
	err = cmd.Wait()
	close(ended)
	errOut.flush()
	switch killed := <-stopped; {
	case ctx.Err() == nil:
		return errOut.ending, err
	case killed:
		return said, fmt.Errorf("instance %d did not stop within %v and was killed; what it had not committed will be done again",
			i.Number, s.Patience)
	case err != nil && !isTerminated(err):
		return said, fmt.Errorf("instance %d did not stop cleanly: %w", i.Number, err)
	}
	s.Log.Info("stopped", "instance", i.Number)
	return said, nil
}

// isTerminated says that a process ended by the signal that asks it to: it came
// before the process listened for it, and so before it did anything.
func isTerminated(err error) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGTERM
}

// stop waits for the context's end and then stops a process, unless it ends by
// itself.
func (s *Supervisor) stop(ctx context.Context, p *os.Process, ended <-chan struct{}) (killed bool) {
	select {
	case <-ended:
		return false
	case <-ctx.Done():
	}
	_ = p.Signal(syscall.SIGTERM) // it may have ended just now
	select {
	case <-ended:
		return false
	case <-time.After(s.Patience):
		return p.Kill() == nil
	}
}

// lines hands whole lines on, with a prefix, and remembers what they say of the
// end.
type lines struct {
	w         io.Writer
	prefix    string
	isWatched bool // the job's last words are for whoever says how it ended
	part      []byte
	ending
}

// longestLine is how much of a line without an end is kept.
const longestLine = 64 << 10

func (l *lines) Write(b []byte) (int, error) {
	l.part = append(l.part, b...)
	for {
		end := bytes.IndexByte(l.part, '\n')
		if end < 0 && len(l.part) < longestLine {
			return len(b), nil
		}
		if end < 0 {
			end = len(l.part) - 1
		}
		line := string(l.part[:end+1])
		l.hear(line)
		l.part = l.part[end+1:]
		if _, ok := stopped(line); ok && l.isWatched {
			continue
		}
		if _, err := io.WriteString(l.w, l.prefix+line); err != nil {
			return 0, err
		}
	}
}

// flush hands the rest on.
func (l *lines) flush() {
	if len(l.part) > 0 {
		_, _ = l.Write([]byte("\n"))
	}
}

// label is what an instance's lines begin with, if there are several.
func (s *Supervisor) label(i *Instance) string {
	if len(s.Instances) == 1 {
		return ""
	}
	return fmt.Sprintf("[%d] ", i.Number)
}
