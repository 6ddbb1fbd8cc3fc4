package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/sys/sleep"
)

const runTimeout = 10 * time.Minute // allows for a loaded machine

// run is one measurement. Its name is that of its database, slot and topic.
type run struct {
	name    string
	port    int
	brokers []string
	dir     string

	conn    *pgx.Conn
	reader  *exec.Cmd
	fail    context.CancelCauseFunc
	cleanup []func()
}

// output is what a reader has written.
type output interface {
	// await blocks until there are n changes in total.
	await(ctx context.Context, n int) error
	// replay returns the table that the changes produce, and their number.
	replay() (map[int64]order, int, error)
}

func (r *run) dsn(database string) string {
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", r.port, database)
}

// launch starts the reader's process. Its exit fails the run.
func (r *run) launch(cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	if _, err := cmd.StdinPipe(); err != nil { // closes when this process dies
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		r.fail(fmt.Errorf("the reader has exited: %v", cmd.Wait()))
		close(exited)
	}()
	r.reader, r.cleanup = cmd, append(r.cleanup, func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	return nil
}

func (r *run) measure(ctx context.Context, c contender, transactions int) (_ result, err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	ctx, r.fail = context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			err = errors.Join(err, context.Cause(ctx))
		}
		for _, f := range r.cleanup {
			f()
		}
	}()
	if r.dir, err = os.MkdirTemp("", "weir-cdc-"); err != nil {
		return result{}, err
	}
	defer os.RemoveAll(r.dir)
	if err := r.createDatabase(ctx); err != nil {
		return result{}, err
	}
	out, err := c.start(ctx, r)
	if err != nil {
		return result{}, err
	}
	sender, err := r.awaitSender(ctx)
	if err != nil {
		return result{}, err
	}
	warmUp := transactions / 2
	if _, err := r.drain(ctx, out, sender, 0, warmUp); err != nil {
		return result{}, err
	}
	measured, err := r.drain(ctx, out, sender, warmUp, warmUp+transactions)
	if err != nil {
		return result{}, err
	}
	measured.Reader = c.name
	return measured, r.verify(ctx, out, (warmUp+transactions)*changesPerTransaction)
}

// awaitSender returns the process that streams the log to the reader, once it has caught up.
func (r *run) awaitSender(ctx context.Context) (pid int, err error) {
	for {
		err := r.conn.QueryRow(ctx, `SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
			WHERE slot_name = $1 AND state = 'streaming' AND backend_start < now() - interval '3 s'`, r.name).Scan(&pid)
		if !errors.Is(err, pgx.ErrNoRows) {
			return pid, err
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// drain writes transactions while the WAL sender is suspended, and measures how the reader catches up.
func (r *run) drain(ctx context.Context, out output, sender, from, to int) (result, error) {
	if err := syscall.Kill(sender, syscall.SIGSTOP); err != nil {
		return result{}, err
	}
	err := r.write(ctx, from, to)
	began, readerCPU, senderCPU := time.Now(), cpuSeconds(r.reader.Process.Pid), cpuSeconds(sender)
	if err := errors.Join(err, syscall.Kill(sender, syscall.SIGCONT)); err != nil {
		return result{}, err
	}
	if err := out.await(ctx, to*changesPerTransaction); err != nil {
		return result{}, err
	}
	rows := (to - from) * changesPerTransaction
	return result{
		Rows: rows, RowsS: float64(rows) / time.Since(began).Seconds(), PeakMiB: peakMiB(r.reader.Process.Pid),
		RowsPerCPUS:   float64(rows) / max(cpuSeconds(r.reader.Process.Pid)-readerCPU, tick),
		RowsPerDBCPUS: float64(rows) / max(cpuSeconds(sender)-senderCPU, tick),
	}, nil
}

const tick = 0.01 // Linux's USER_HZ, in seconds

// cpuSeconds returns the user and system time of all threads of a process.
func cpuSeconds(pid int) float64 {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ") // skip the command name
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return float64(user+system) * tick
}

func peakMiB(pid int) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kilobytes float64
	_, _ = fmt.Sscan(rest, &kilobytes)
	return kilobytes / 1024
}
