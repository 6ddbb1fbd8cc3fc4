package streamruntest

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

// Timeout bounds each wait for a process. It allows for a heavily loaded machine.
const Timeout = 3 * time.Minute

// A Process is a running command with captured output.
type Process struct {
	Cmd      *exec.Cmd
	Out, Err apptest.Log

	child *proc.Child
}

// Start runs streamrun with args in a temporary directory.
func Start(t *testing.T, args ...string) *Process {
	t.Helper()
	name, err := Build()
	require.NoError(t, err)
	return Launch(t, exec.Command(name, args...))
}

// Launch starts cmd in a temporary directory and kills it when the test ends.
func Launch(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{Cmd: cmd}
	p.Cmd.Dir = t.TempDir()
	p.Cmd.Env = append(os.Environ(), "TMPDIR="+p.Cmd.Dir)
	p.Cmd.Stdout, p.Cmd.Stderr = &p.Out, &p.Err
	t.Cleanup(func() { // runs after the process has been killed
		if t.Failed() {
			t.Logf("%v\nstandard output:\n%s\nstandard error:\n%s", p.Cmd, p.Out.String(), p.Err.String())
		}
	})
	inherited := awaitDescendants(t)
	defer inherited.Close()
	cmd.ExtraFiles = append(cmd.ExtraFiles, inherited)
	p.child = proc.StartInTest(t, cmd)
	return p
}

// awaitDescendants returns a pipe for a child to inherit, and makes the test's cleanup wait until no process has it open. The instances of
// a killed supervisor shut down by themselves, and would still write to their state directories while the test removes them.
func awaitDescendants(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() {
		defer r.Close()
		require.NoError(t, r.SetReadDeadline(time.Now().Add(Timeout)))
		_, err := io.Copy(io.Discard, r)
		require.NoError(t, err, "a descendant of the process is still running")
	})
	return w
}

// Wait waits for the process to exit and returns its status.
func (p *Process) Wait(t *testing.T) error {
	t.Helper()
	require.True(t, p.child.ExitsWithin(context.Background(), Timeout), "%v is still running after %v", p.Cmd, Timeout)
	return p.child.Wait()
}

// Alive reports whether the process has yet to exit.
func (p *Process) Alive() bool { return p.child.Alive() }

// Stop sends a signal, waits for the process to exit and returns its status.
func (p *Process) Stop(t *testing.T, s syscall.Signal) error {
	t.Helper()
	require.NoError(t, p.Cmd.Process.Signal(s))
	return p.Wait(t)
}

// Eventually waits until f returns nil. It fails as soon as the process has exited without meeting the condition.
func (p *Process) Eventually(t *testing.T, f func() error) {
	t.Helper()
	p.child.Eventually(t, Timeout, f)
}

// AwaitOutput waits until o matches the regular expression and returns the last submatch.
func (p *Process) AwaitOutput(t *testing.T, o *apptest.Log, pattern string) string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	var found []string
	p.Eventually(t, func() error {
		if found = re.FindStringSubmatch(o.String()); found == nil {
			return fmt.Errorf("%v has not printed %q", p.Cmd, pattern)
		}
		return nil
	})
	return found[len(found)-1]
}

// AwaitCommitted waits until a group's committed offsets for a topic sum to at least n.
func (p *Process) AwaitCommitted(t *testing.T, addrs []string, group, topic string, n int64) {
	t.Helper()
	p.Eventually(t, func() error {
		sum := int64(0)
		kafkatest.CommittedOffsets(t, addrs, group).Each(func(o kadm.Offset) {
			if o.Topic == topic {
				sum += max(o.At, 0)
			}
		})
		if sum < n {
			return fmt.Errorf("%d of %d records of %s are processed", sum, n, topic)
		}
		return nil
	})
}
