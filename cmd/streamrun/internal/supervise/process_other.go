//go:build !linux

package supervise

import "syscall"

// childProcAttr puts the child in its own process group, so that Ctrl-C reaches it only through the supervisor.
func childProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
