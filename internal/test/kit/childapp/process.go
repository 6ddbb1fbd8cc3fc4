// Package childapp runs application instances as child processes and tracks their logs and status.
package childapp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/test/kit/proc"
)

// A Process is one execution of an instance. It is safe for concurrent use.
type Process struct {
	*proc.Child
	Name    string // instance name and start count, such as a2
	LogPath string

	note    Note
	log     *os.File
	partial []byte // of a line of output

	startedAt map[string]time.Time // the latest start of each task; like partial, it belongs to the reader of the output

	mu           sync.Mutex
	latest       Status
	ran          int            // tasks that began to run
	runningTasks map[string]int // an evicted worker may stop a task after another worker of the process has started it
	lastRan      time.Time      // time of the latest task start
	failed       string         // the last error it logged
	expected     bool           // the harness caused the exit
	hasOutput    bool           // the process has written at least one line
}

// A Note is a callback that records a process event. task is empty if the event concerns no particular task.
type Note func(at time.Time, what EventKind, process, task string)

// An EventKind is a kind of process event that affects task ownership.
type EventKind string

// The kinds of process events.
const (
	Runs     EventKind = "runs"     // a task started
	Stops    EventKind = "stops"    // a task stopped
	Gone     EventKind = "gone"     // the process exited
	Doubtful EventKind = "doubtful" // the process may have been evicted from the group, and then cannot commit

	Expelled  EventKind = "expelled"  // a worker was evicted from the group
	Displaced EventKind = "displaced" // a worker was fenced by a member with the same instance ID
	Lost      EventKind = "lost"      // log truncation removed processed records
)

func newProcess(note Note) *Process {
	return &Process{note: note, startedAt: map[string]time.Time{}, runningTasks: map[string]int{}}
}

// Launch re-executes this program as a child process, which must call Run. The child's log is saved to a file in dir.
func Launch(name, dir string, c Config, note Note) (*Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := newProcess(note)
	p.Name, p.LogPath = name, filepath.Join(dir, name+".log")
	if p.log, err = os.Create(p.LogPath); err != nil {
		return nil, err
	}
	cmd := exec.Command(self, c.args()...)
	cmd.Stdout, cmd.Stderr = output{p}, p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // shields the child from Ctrl-C
	if _, err = cmd.StdinPipe(); err == nil {
		p.Child, err = proc.Start(cmd)
	}
	if err != nil {
		return nil, errors.Join(err, p.log.Close())
	}
	context.AfterFunc(p.Running, func() {
		p.note(time.Now(), Gone, p.Name, "")
		p.log.Close()
	})
	return p, nil
}

// A line is a line of child output: a status report or an engine log record.
type line struct {
	Status *Status         `json:"status"`
	Time   time.Time       `json:"time"`
	Level  string          `json:"level"`
	Msg    string          `json:"msg"`
	Task   json.RawMessage `json:"task"`
	Error  json.RawMessage `json:"error"`

	IdleSince time.Time `json:"idle_since"` // when the stopped task's worker last did any work
}

// output handles a process's standard output. The process counts as alive until all of it has been handled.
type output struct{ *Process }

func (o output) Write(b []byte) (int, error) {
	o.partial = append(o.partial, b...)
	for {
		text, rest, complete := bytes.Cut(o.partial, []byte("\n"))
		if !complete {
			return len(b), nil
		}
		o.handle(text)
		o.partial = rest
	}
}

func (p *Process) handle(text []byte) {
	p.mu.Lock()
	p.hasOutput = true
	p.mu.Unlock()
	var l line
	if json.Unmarshal(text, &l) != nil || l.Status == nil {
		_, _ = fmt.Fprintf(p.log, "%s\n", text)
		p.handleLogLine(l)
		return
	}
	p.mu.Lock()
	lost := l.Status.LostTails - p.latest.LostTails
	p.latest = *l.Status
	p.mu.Unlock()
	for range int(lost) {
		p.note(time.Now(), Lost, p.Name, "")
	}
}

func (p *Process) handleLogLine(l line) {
	switch l.Msg {
	case "task started":
		p.note(l.Time, Runs, p.Name, string(l.Task))
		p.startedAt[string(l.Task)] = l.Time
		p.mu.Lock()
		p.ran, p.lastRan = p.ran+1, l.Time
		p.runningTasks[string(l.Task)]++
		p.mu.Unlock()
	case "task stopped":
		at := l.Time
		if !l.IdleSince.IsZero() {
			at = l.IdleSince
		}
		if started := p.startedAt[string(l.Task)]; at.Before(started) { // it was revoked while it opened, and never did any work
			at = started
		}
		p.note(at, Stops, p.Name, string(l.Task))
		p.mu.Lock()
		p.runningTasks[string(l.Task)]--
		p.mu.Unlock()
	case "the consumer group session ended; rejoining":
		if strings.Contains(string(l.Error), "UNKNOWN_MEMBER_ID") {
			p.note(l.Time, Expelled, p.Name, "")
		}
		p.note(l.Time, Doubtful, p.Name, "")
	case "worker was fenced by a group member with the same instance ID; this process will exit if that member stays " +
		"active, because instance IDs must be unique":
		p.note(l.Time, Displaced, p.Name, "")
	}
	if l.Level == "ERROR" {
		p.mu.Lock()
		p.failed = l.Msg + ": " + string(l.Error)
		p.mu.Unlock()
	}
}

// Now returns the latest status that the process reported.
func (p *Process) Now() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.latest
}

// Tasks returns the number of task starts and the time of the latest one.
func (p *Process) Tasks() (int, time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ran, p.lastRan
}

// RunningTasks returns the set of tasks that the process is running.
func (p *Process) RunningTasks() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	running := map[string]bool{}
	for task, workers := range p.runningTasks {
		if workers > 0 {
			running[task] = true
		}
	}
	return running
}

// Unexpected describes the exit of the process, or returns "" if it is alive or the harness caused the exit.
func (p *Process) Unexpected() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.expected || p.Alive() {
		return ""
	}
	return fmt.Sprintf("instance %s exited unexpectedly with status %d: %s (log: %s)", p.Name, p.ExitCode(), p.failed, p.LogPath)
}

// Expect marks the upcoming exit of the process as intentional.
func (p *Process) Expect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = true
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	if p.Alive() {
		p.Expect()
	}
	p.note(time.Now(), Gone, p.Name, "")
	p.Child.Kill()
}

// Dump terminates the process with SIGQUIT, which writes the goroutine stacks to its log.
func (p *Process) Dump() {
	p.Expect()
	_ = p.Signal(syscall.SIGQUIT)
	if !p.ExitsWithin(context.Background(), 10*time.Second) {
		p.Kill()
	}
}

// Pause suspends the process with SIGSTOP.
func (p *Process) Pause() error {
	p.note(time.Now(), Doubtful, p.Name, "")
	return p.Child.Pause()
}

// Resume continues a paused process.
func (p *Process) Resume() error {
	p.note(time.Now(), Doubtful, p.Name, "")
	return p.Child.Resume()
}

// End waits for the process to exit. It returns an error on timeout or a nonzero exit status.
func (p *Process) End(ctx context.Context, limit time.Duration) error {
	if exited := p.ExitsWithin(ctx, limit); ctx.Err() != nil {
		return ctx.Err()
	} else if !exited {
		p.Dump()
		return fmt.Errorf("instance %s did not finish within %v (log: %s)", p.Name, limit, p.LogPath)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.expected = true; p.ExitCode() != 0 {
		return fmt.Errorf("instance %s ended with status %d: %s (log: %s)", p.Name, p.ExitCode(), p.failed, p.LogPath)
	}
	return nil
}

// Stop sends SIGTERM and returns the shutdown time. It returns an error on timeout or a nonzero exit status.
func (p *Process) Stop(ctx context.Context, limit time.Duration) (time.Duration, error) {
	began := time.Now()
	if err := p.Signal(syscall.SIGTERM); err != nil && p.Alive() {
		return 0, fmt.Errorf("stop %s: %w", p.Name, err)
	}
	if exited := p.ExitsWithin(ctx, limit); ctx.Err() != nil {
		return time.Since(began), ctx.Err()
	} else if !exited {
		p.Kill()
		return time.Since(began), fmt.Errorf("instance %s did not stop within %v (log: %s)", p.Name, limit, p.LogPath)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.expected = true; p.ExitCode() != 0 && p.hasOutput { // without output, the signal may have preceded its handler
		return time.Since(began), fmt.Errorf("instance %s stopped with status %d: %s (log: %s)", p.Name, p.ExitCode(), p.failed, p.LogPath)
	}
	return time.Since(began), nil
}
