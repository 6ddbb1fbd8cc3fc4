package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// A child is a process under measurement. log and err may be read only after exited is closed.
type child struct {
	cmd    *exec.Cmd
	log    bytes.Buffer
	exited chan struct{}
	err    error
}

// start starts the process of a run.
func (b *bench) start(w runSpec, args childArgs) (*child, error) {
	c := &child{exited: make(chan struct{})}
	if w.system == "kstreams" {
		c.cmd = kstreamsCommand(b.jvm, w, args)
	} else {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		text, err := json.Marshal(args)
		if err != nil {
			return nil, err
		}
		c.cmd = exec.Command(self, w.system, string(text))
	}
	c.cmd.Stdout, c.cmd.Stderr = &c.log, &c.log
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start benchmark subprocess %v: %w", w, err)
	}
	go func() {
		c.err = c.cmd.Wait()
		close(c.exited)
	}()
	return c, nil
}

// startAll starts the instances of a run, each with a state directory of its own.
func (b *bench) startAll(w runSpec, args childArgs) (cs []*child, err error) {
	if w.instances <= 1 {
		c, err := b.start(w, args)
		return []*child{c}, err
	}
	dir := args.Dir
	for i := range w.instances {
		args.Dir = filepath.Join(dir, strconv.Itoa(i))
		c, err := b.start(w, args)
		if err != nil {
			return cs, errors.Join(err, stopAll(cs))
		}
		cs = append(cs, c)
	}
	return cs, nil
}

func stopAll(cs []*child) (err error) {
	for _, c := range cs {
		err = errors.Join(err, c.stop())
	}
	return err
}

func (c *child) ended() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

// stop terminates the process and returns an error if it does not exit cleanly.
func (c *child) stop() error {
	_ = c.cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	select {
	case <-c.exited:
	case <-time.After(time.Minute):
		_ = c.cmd.Process.Kill()
		<-c.exited
		return fmt.Errorf("the benchmark subprocess did not stop after SIGTERM; its output:\n%s", c.tail())
	}
	if c.err != nil && !wasTerminated(c.cmd.ProcessState) {
		return fmt.Errorf("the benchmark subprocess failed: %w; its output:\n%s", c.err, c.tail())
	}
	return nil
}

func (c *child) tail() []byte {
	const most = 4000
	text := c.log.Bytes()
	return text[max(0, len(text)-most):]
}

// wasTerminated reports whether the exit code is the one that a JVM returns after SIGTERM.
func wasTerminated(s *os.ProcessState) bool {
	const terminated = 128 + int(syscall.SIGTERM)
	return s.ExitCode() == terminated
}
