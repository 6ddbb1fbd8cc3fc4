package supervise

import "syscall"

// childProcAttr puts the child in its own process group, so that Ctrl-C reaches it only through the supervisor. The
// child receives SIGTERM if the supervisor dies.
func childProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
