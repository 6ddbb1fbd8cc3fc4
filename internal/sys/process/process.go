// Package process hides how operating systems differ in naming, starting and stopping programs.
package process

import (
	"errors"
	"os/exec"
	"runtime"
)

// Executable returns the path that a program must have to be started on this machine.
func Executable(path string) string {
	if runtime.GOOS == "windows" {
		return path + ".exe"
	}
	return path
}

// Outcome takes the result of Cmd.Wait or Cmd.Run, and returns nil if the program succeeded, even if its output stayed open for longer
// than Cmd.WaitDelay. The pipe is then held by another process: one that the program started, or one that this process is starting
// and that has not reached exec on a busy machine. What the program itself wrote has been read by then.
func Outcome(err error) error {
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return err
}
