package pgserver

import (
	"io"
	"os/exec"
	"syscall"
)

// guardScript waits for EOF on standard input, caused by Close or by the death of the parent process, then kills the
// server and removes its directory. It checks the process's working directory in case the PID was reused.
const guardScript = `
cat >/dev/null
cd /
pid=$(head -n 1 "$1/data/postmaster.pid" 2>/dev/null)
if [ -n "$pid" ] && [ "$(readlink "/proc/$pid/cwd")" = "$1/data" ]; then
	kill -STOP "$pid"
	kill -KILL $(cat "/proc/$pid/task/$pid/children") "$pid"
	while [ "$(readlink "/proc/$pid/cwd")" = "$1/data" ]; do sleep 0.05; done
fi
rm -rf "$1" || { sleep 1; rm -rf "$1"; }
`

type guard struct {
	cmd      *exec.Cmd
	lifeline io.Closer
}

// startGuard starts the cleanup script in its own session, so that signals to this process group, such as Ctrl-C, do
// not kill it.
func startGuard(home string) (*guard, error) {
	cmd := exec.Command("/bin/sh", "-c", guardScript, "pg-guard", home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &guard{cmd, stdin}, nil
}

func (g *guard) release() {
	g.lifeline.Close()
	_ = g.cmd.Wait() // cleanup is best effort
}
