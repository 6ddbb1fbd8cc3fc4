// Package process starts the processes that benchmarks measure, and reads their CPU time and memory use from Linux.
package process

import (
	"bytes"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// A Child is a process under measurement. It is killed when its parent exits.
type Child struct {
	cmd    *exec.Cmd
	exited chan struct{}
	log    bytes.Buffer // may be read only after exited is closed, like err
	err    error
}

// Start starts cmd and collects its output.
func Start(cmd *exec.Cmd) (*Child, error) {
	c := &Child{cmd: cmd, exited: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &c.log, &c.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the benchmark subprocess: %w", err)
	}
	go func() {
		c.err = cmd.Wait()
		close(c.exited)
	}()
	return c, nil
}

// Pid returns the process ID.
func (c *Child) Pid() int { return c.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (c *Child) Exited() <-chan struct{} { return c.exited }

// Ended reports whether the process has exited.
func (c *Child) Ended() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

// Kill sends SIGKILL and waits for the process to exit.
func (c *Child) Kill() error {
	err := c.cmd.Process.Kill()
	<-c.exited
	return err
}

// Stop sends SIGTERM and returns an error, with the end of the process's output, unless the process exits cleanly.
func (c *Child) Stop() error {
	_ = c.cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	select {
	case <-c.exited:
	case <-time.After(time.Minute):
		_ = c.Kill()
		return fmt.Errorf("the benchmark subprocess did not stop after SIGTERM; its output:\n%s", c.Tail())
	}
	const terminated = 128 + int(syscall.SIGTERM) // the exit code of a JVM after SIGTERM
	if c.err != nil && c.cmd.ProcessState.ExitCode() != terminated {
		return fmt.Errorf("the benchmark subprocess failed: %w; its output:\n%s", c.err, c.Tail())
	}
	return nil
}

// Tail waits for the process to exit and returns the end of its output.
func (c *Child) Tail() []byte {
	const most = 4000
	<-c.exited
	text := c.log.Bytes()
	return text[max(0, len(text)-most):]
}
