//go:build unix

package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// Supervise puts a child in its own process group, so that Ctrl-C reaches it only through Terminate. On Linux, the child is also
// terminated when the thread that has started it exits.
func Supervise(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	terminateWithParent(cmd.SysProcAttr)
}

// Terminate asks a supervised child to shut down.
func Terminate(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

// WasTerminated reports whether the error of Cmd.Wait says that Terminate has ended a child that had no signal handler.
func WasTerminated(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGTERM
}

// InterruptOnCancel makes the end of a command's context interrupt it instead of killing it.
func InterruptOnCancel(cmd *exec.Cmd) {
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
}

// InterruptSelf has the effect of Ctrl-C on this process.
func InterruptSelf() error { return syscall.Kill(os.Getpid(), syscall.SIGINT) }

// Shell returns a command that runs a user's command line with a file as its last argument.
func Shell(ctx context.Context, line, file string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line+` "$1"`, "sh", file)
}
