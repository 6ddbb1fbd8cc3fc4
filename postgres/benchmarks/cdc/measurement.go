package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

const runTimeout = 10 * time.Minute // allows for a loaded machine

// run is one measurement. Its name is that of its database, slot and topic.
type run struct {
	name    string
	port    int
	brokers []string
	dir     string

	conn    *pgx.Conn
	reader  *proc.Child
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
	if _, err := cmd.StdinPipe(); err != nil { // a reader exits at the end of its input
		return err
	}
	reader, err := proc.Start(cmd)
	if err != nil {
		return err
	}
	context.AfterFunc(reader.Running, func() { r.fail(context.Cause(reader.Running)) })
	r.reader, r.cleanup = reader, append(r.cleanup, reader.Kill)
	return nil
}

// perform calls measure with a new database, and returns its result.
func perform[T any](ctx context.Context, r *run, measure func(context.Context) (T, error)) (none T, err error) {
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
		return none, err
	}
	defer os.RemoveAll(r.dir)
	if err := r.createDatabase(ctx); err != nil {
		return none, err
	}
	return measure(ctx)
}

func (r *run) measure(ctx context.Context, c contender, transactions int) (result, error) {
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
	began := time.Now()
	readerBefore, senderBefore, cpuErr := r.cpu(sender)
	if err := errors.Join(err, cpuErr, syscall.Kill(sender, syscall.SIGCONT)); err != nil {
		return result{}, err
	}
	if err := out.await(ctx, to*changesPerTransaction); err != nil {
		return result{}, err
	}
	rows, took := (to-from)*changesPerTransaction, time.Since(began)
	readerAfter, senderAfter, cpuErr := r.cpu(sender)
	peak, err := proc.PeakMiB(r.reader.Pid())
	return result{
		Rows: rows, RowsS: float64(rows) / took.Seconds(), PeakMiB: float64(peak),
		RowsPerCPUS:   float64(rows) / (readerAfter - readerBefore).Seconds(),
		RowsPerDBCPUS: float64(rows) / (senderAfter - senderBefore).Seconds(),
	}, errors.Join(cpuErr, err)
}

// cpu returns the CPU time of the reader and of the WAL sender.
func (r *run) cpu(sender int) (ofReader, ofSender time.Duration, err error) {
	if ofReader, err = proc.CPU(r.reader.Pid()); err == nil {
		ofSender, err = proc.CPU(sender)
	}
	return ofReader, ofSender, err
}
