package pgserver

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/test/kit/proc"
)

// StartTimeout bounds the start of a server, which may have to recover from a crash on a loaded machine.
const StartTimeout = 2 * time.Minute

// Server is a PostgreSQL server in a temporary directory that by default listens only on a Unix socket. The superuser is
// "postgres", without a password. Methods that change its state must not be called concurrently.
type Server struct {
	home     string // holds the socket, the log and data
	settings []string
	process  *exec.Cmd // nil while it is stopped
	ended    chan struct{}
	guard    *guard
	once     sync.Once
}

// Launch starts a server with settings in postgresql.conf syntax. The caller must close the server. If the calling process dies
// first, the server is killed and its directory removed.
func Launch(settings ...string) (*Server, error) {
	return launch(settings, func(s *Server) error {
		if err := s.createData("initdb", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8"); err != nil {
			return err
		}
		return s.configure()
	})
}

// launch starts a server in a new directory, after initialize has created its data.
func launch(settings []string, initialize func(*Server) error) (*Server, error) {
	home, err := os.MkdirTemp("", "weir-pg-")
	if err != nil {
		return nil, err
	}
	s := &Server{home: home, settings: settings}
	if s.guard, err = startGuard(home); err != nil {
		os.RemoveAll(home)
		return nil, fmt.Errorf("pgserver: cannot start the process that cleans up PostgreSQL after the tests exit: %w", err)
	}
	if err := initialize(s); err != nil {
		s.Close()
		return nil, err
	}
	if err := s.start(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) data() string { return filepath.Join(s.home, "data") }

// URL returns the connection URL of a database.
func (s *Server) URL(database string) string {
	address := "postgres:///" + database + "?user=postgres&host=" + url.QueryEscape(s.home)
	for _, setting := range s.settings {
		if strings.HasPrefix(setting, "port=") { // part of the socket's name
			address += "&" + setting
		}
	}
	return address
}

// createData creates the data directory with initdb or pg_basebackup.
func (s *Server) createData(name string, args ...string) error {
	path, err := Program(name)
	if err != nil {
		return err
	}
	if uid, gid := Owner(); uid != os.Geteuid() {
		if err := os.Chown(s.home, uid, gid); err != nil {
			return err
		}
	}
	cmd := s.Command(path, append(args, "-D", s.data(), "-U", "postgres", "--no-sync")...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("pgserver: %s: %w\n%s", name, err, out)
	}
	return nil
}

// configure writes the server's settings, followed by extra ones.
func (s *Server) configure(extra ...string) error {
	// Written data survives a process kill without fsync; only a machine crash would lose it.
	conf := []string{"listen_addresses=''", "fsync=off", "max_connections=60", "unix_socket_directories='" + s.home + "'"}
	conf = append(append(conf, s.settings...), extra...)
	return os.WriteFile(filepath.Join(s.data(), "postgresql.auto.conf"), []byte(strings.Join(conf, "\n")+"\n"), 0o644)
}

// Command prepares a program of PostgreSQL, which refuses to run as root.
func (s *Server) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = s.home
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if uid, gid := Owner(); uid != os.Geteuid() {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	return cmd
}

// Owner returns the user that runs the server: the current user, or an unprivileged one if that is root.
func Owner() (uid, gid int) {
	if os.Geteuid() != 0 {
		return os.Geteuid(), os.Getegid()
	}
	for _, name := range []string{"postgres", "nobody"} {
		if u, err := user.Lookup(name); err == nil {
			uid, _ = strconv.Atoi(u.Uid)
			gid, _ = strconv.Atoi(u.Gid)
			return uid, gid
		}
	}
	return 65534, 65534
}

func (s *Server) start() error {
	postgres, err := Program("postgres")
	if err != nil {
		return err
	}
	log, err := os.OpenFile(s.log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := s.Command(postgres, "-D", s.data())
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("pgserver: cannot start the PostgreSQL server: %w", err)
	}
	s.process, s.ended = cmd, make(chan struct{})
	go func(ended chan struct{}) {
		_ = cmd.Wait()
		close(ended)
	}(s.ended)
	return s.ready()
}

// ready waits until the server accepts connections.
func (s *Server) ready() error {
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if s.reportsReady() {
			return nil
		}
		select {
		case <-s.ended:
			return fmt.Errorf("pgserver: the server exited during startup:\n%s", s.LogTail())
		case <-ctx.Done():
			return fmt.Errorf("pgserver: the server does not accept connections: %w\n%s", ctx.Err(), s.LogTail())
		case <-tick.C:
		}
	}
}

// reportsReady reads the status in the lock file, as pg_ctl does. The file of a crashed server has another process ID.
func (s *Server) reportsReady() bool {
	const statusLine = 7
	text, _ := os.ReadFile(filepath.Join(s.data(), "postmaster.pid")) // it may not exist yet
	lines := strings.Split(string(text), "\n")
	return len(lines) > statusLine && lines[0] == strconv.Itoa(s.process.Process.Pid) && strings.TrimSpace(lines[statusLine]) == "ready"
}

// Stop shuts the server down cleanly, which ends its connections. Restart starts it again with its data.
func (s *Server) Stop() error {
	if s.process == nil {
		return nil
	}
	err := s.process.Process.Signal(syscall.SIGINT) // fast shutdown
	<-s.ended
	s.process = nil
	return err
}

// Kill9 crashes the server with all its processes. Restart starts it again with its data.
func (s *Server) Kill9() error {
	if s.process == nil {
		return nil
	}
	err := s.signal(syscall.SIGKILL)
	<-s.ended
	s.process = nil
	return err
}

// Pause suspends the server's processes. Connections stay open but get no responses.
func (s *Server) Pause() error { return s.signal(syscall.SIGSTOP) }

// Resume continues a paused server.
func (s *Server) Resume() error { return s.signal(syscall.SIGCONT) }

// Restart stops the server cleanly if it is running, starts it, and waits until it accepts connections.
func (s *Server) Restart() error {
	if err := s.Stop(); err != nil {
		return err
	}
	return s.start()
}

// signal sends a signal to all processes of the server.
func (s *Server) signal(signal syscall.Signal) error {
	if s.process == nil {
		return errors.New("pgserver: the server is stopped")
	}
	pid := s.process.Process.Pid
	// Suspend the postmaster so that it cannot fork new children.
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	children, err := s.children()
	for _, child := range children {
		if e := syscall.Kill(child, signal); e != nil && e != syscall.ESRCH {
			err = errors.Join(err, e)
		}
	}
	return errors.Join(err, syscall.Kill(pid, signal))
}

// children lists the postmaster's child processes.
func (s *Server) children() (pids []int, err error) {
	pid := s.process.Process.Pid
	list, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	for child := range strings.FieldsSeq(string(list)) {
		id, _ := strconv.Atoi(child)
		pids = append(pids, id)
	}
	return pids, err
}

// CPU returns the CPU time used by the server's live child processes.
func (s *Server) CPU() time.Duration {
	children, _ := s.children()
	var sum time.Duration
	for _, child := range children {
		cpu, _ := proc.CPU(child) // it may have exited
		sum += cpu
	}
	return sum
}

// Close kills the server and removes its directory. It may be called more than once.
func (s *Server) Close() {
	s.once.Do(func() { s.guard.release() })
}

func (s *Server) log() string { return filepath.Join(s.home, "log") }

// LogTail returns the end of the server's log.
func (s *Server) LogTail() string {
	text, err := os.ReadFile(s.log())
	if err != nil {
		return err.Error()
	}
	const size = 4 << 10
	return string(text[max(0, len(text)-size):])
}

// Host returns the directory of the server's socket, which is the value of the connection parameter host.
func (s *Server) Host() string { return s.home }
