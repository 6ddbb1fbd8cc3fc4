package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// Supervise puts a child in its own process group, which ignores Ctrl-C, and which Terminate can address.
func Supervise(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// Terminate sends Ctrl-Break to a supervised child, which a Go program receives as os.Interrupt. It fails without a console.
func Terminate(p *os.Process) error {
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid))
}

// WasTerminated reports whether the error of Cmd.Wait says that Terminate has ended a child that had no signal handler.
func WasTerminated(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && windows.NTStatus(exit.ExitCode()) == windows.STATUS_CONTROL_C_EXIT
}

// InterruptOnCancel makes the end of a command's context interrupt it instead of killing it.
func InterruptOnCancel(cmd *exec.Cmd) {
	Supervise(cmd)
	cmd.Cancel = func() error { return Terminate(cmd.Process) }
}

// InterruptSelf has the effect of Ctrl-C on this process. Like the key, it reaches all processes of the console except supervised ones.
func InterruptSelf() error { return windows.GenerateConsoleCtrlEvent(windows.CTRL_C_EVENT, 0) }

// Shell returns a command that runs a user's command line with a file as its last argument.
func Shell(ctx context.Context, line, file string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd.exe")
	// cmd.exe does not understand the quoting of package exec. With /s, it removes only the outer quotes.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + ` "` + file + `""`}
	return cmd
}
