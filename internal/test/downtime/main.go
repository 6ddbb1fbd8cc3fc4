package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// options are what the command line says.
type options struct {
	state    int64 // bytes of each task
	standbys []int // one run for each number
	tasks    int
	rate     float64       // of input, records a second
	quiet    time.Duration // before and after each event
	steady   time.Duration // of load, while one instance comes and goes; 0 for the events
	nodes    int           // brokers
	json     bool
	keep     bool // the directory with logs and state
}

func main() {
	if process.IsChild() {
		os.Exit(process.Run(prepare))
	}
	o := options{state: 45e6, standbys: []int{0, 1}}
	f := flag.NewFlagSet("pauses", flag.ExitOnError)
	f.Func("state", "size of the state of each task, as 45m or 1g (default 45m)", func(s string) (err error) {
		o.state, err = size(s)
		return err
	})
	f.Func("standbys", "standbys of each task; each of several numbers is measured (default 0,1)", func(s string) (err error) {
		o.standbys, err = numbers(s)
		return err
	})
	f.IntVar(&o.tasks, "tasks", 6, "how many tasks there are")
	f.Float64Var(&o.rate, "rate", 1000, "records of input in a second")
	f.DurationVar(&o.quiet, "quiet", 10*time.Second, "how long is measured before an event, and after all tasks run again")
	f.DurationVar(&o.steady, "steady", 0, "instead of events, let one instance come and go for so long, and see whether "+
		"what the others take grows")
	f.IntVar(&o.nodes, "nodes", 3, "how many brokers there are")
	f.BoolVar(&o.json, "json", false, "write a line of JSON for each event to standard output, and the table to standard error")
	f.BoolVar(&o.keep, "keep", false, "keep the directory with logs and state")
	_ = f.Parse(os.Args[1:])
	if o.tasks <= instances {
		fmt.Fprintf(os.Stderr, "pauses: %d instances have a task each, and another would get none: -tasks must be greater\n", instances)
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := all(ctx, o, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "pauses:", err)
		os.Exit(1)
	}
}

// size reads a number of bytes, as 45m.
func size(s string) (int64, error) {
	unit := int64(1)
	for suffix, bytes := range map[string]int64{"k": 1e3, "m": 1e6, "g": 1e9} {
		if number, ok := strings.CutSuffix(strings.ToLower(s), suffix); ok {
			s, unit = number, bytes
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err == nil && n*unit < rowSize {
		err = fmt.Errorf("a state has at least %d bytes", rowSize)
	}
	return n * unit, err
}

func numbers(s string) (list []int, err error) {
	for part := range strings.SplitSeq(s, ",") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil, err
		}
		if n < 0 || n >= instances {
			return nil, fmt.Errorf("%d instances have at most %d standbys of a task", instances, instances-1)
		}
		list = append(list, n)
	}
	return list, nil
}

// all measures each number of standbys, on a cluster of its own.
func all(ctx context.Context, o options, stdout, stderr io.Writer) error {
	if why := kafkatest.Missing(); why != "" {
		return errors.New(why)
	}
	r := newReporter(o, stdout, stderr)
	defer r.table() // of what there is
	for _, n := range o.standbys {
		if err := run(ctx, o, n, r); err != nil {
			return err
		}
	}
	return nil
}

func run(ctx context.Context, o options, standbys int, r *reporter) (err error) {
	dir, err := os.MkdirTemp("", "weir-pauses-")
	if err != nil {
		return err
	}
	defer func() {
		if o.keep || err != nil && ctx.Err() == nil {
			r.say("logs and state are in %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	}()
	cluster, err := kafkatest.LaunchCluster(o.nodes)
	if err != nil {
		return err
	}
	defer cluster.Close()
	g, err := newRig(o, standbys, cluster, r, dir)
	if err != nil {
		return err
	}
	defer g.close()
	return g.through(ctx)
}
