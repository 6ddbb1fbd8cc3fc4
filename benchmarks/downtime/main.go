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

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

// options holds the command-line flags.
type options struct {
	state    int64 // bytes of each task
	standbys []int // one run for each number
	tasks    int
	rate     float64       // input records per second
	quiet    time.Duration // before and after each event
	warmUp   time.Duration // before the first event
	steady   time.Duration // duration of the soak test; 0 measures events instead
	nodes    int           // brokers
	expired  int64         // IDs per task that an old standby replica has seen expire
	old      bool          // measure the old standby replica instead of the events
	json     bool
	keep     bool // keep logs and state after the run
}

func main() {
	if childapp.IsChild() {
		os.Exit(childapp.Run(prepare))
	}
	o := options{state: 45e6, standbys: []int{0, 1}}
	f := flag.NewFlagSet("downtime", flag.ExitOnError)
	f.Func("state", "size of the state of each task, as 45m or 1g (default 45m)", func(s string) (err error) {
		o.state, err = parseSize(s)
		return err
	})
	f.Func("standbys", "comma-separated numbers of standby replicas per task, one run for each (default 0,1)", func(s string) (err error) {
		o.standbys, err = parseStandbys(s)
		return err
	})
	f.IntVar(&o.tasks, "tasks", 6, "number of tasks")
	f.Float64Var(&o.rate, "rate", 1000, "input records per second")
	f.DurationVar(&o.quiet, "quiet", 10*time.Second, "measurement period before each event and after recovery")
	f.DurationVar(&o.warmUp, "warmup", 3*time.Minute, "input and restarts before the first event, while the JVMs compile the brokers")
	f.DurationVar(&o.steady, "steady", 0, "run a soak test of this duration that reports resource growth while an instance joins and leaves")
	f.Int64Var(&o.expired, "expired", 300_000, "IDs per task that expire before an old standby replica takes over; 0 omits that run")
	f.BoolVar(&o.old, "old", false, "measure only the takeover by an old standby replica")
	f.IntVar(&o.nodes, "nodes", 3, "number of brokers")
	f.BoolVar(&o.json, "json", false, "write a line of JSON for each event to standard output, and the table to standard error")
	f.BoolVar(&o.keep, "keep", false, "keep the directory with logs and state")
	_ = f.Parse(os.Args[1:])
	if o.tasks <= instances {
		fmt.Fprintf(os.Stderr, "downtime: -tasks must be greater than %d so that an added instance receives a task\n", instances)
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := runAll(ctx, o, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "downtime:", err)
		os.Exit(1)
	}
}

// parseSize parses the size of a state, which must hold at least one row.
func parseSize(s string) (int64, error) {
	n, err := measure.ParseSize(s)
	if err == nil && n < rowSize {
		err = fmt.Errorf("state size must be at least %d bytes", rowSize)
	}
	return n, err
}

func parseStandbys(s string) (list []int, err error) {
	for part := range strings.SplitSeq(s, ",") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil, err
		}
		if n < 0 || n >= instances {
			return nil, fmt.Errorf("%d instances allow at most %d standby replicas per task", instances, instances-1)
		}
		list = append(list, n)
	}
	return list, nil
}

// runAll measures each number of standby replicas, and then an old one, each on a fresh cluster.
func runAll(ctx context.Context, o options, stdout, stderr io.Writer) error {
	if why := kafkatest.Missing(); why != "" {
		return errors.New(why)
	}
	r := newReporter(o, stdout, stderr)
	defer r.table() // also print partial results
	if o.old {
		return run(ctx, o, 1, r)
	}
	for _, n := range o.standbys {
		if err := run(ctx, o, n, r); err != nil {
			return err
		}
	}
	if o.expired == 0 || o.steady > 0 {
		return nil
	}
	o.old = true
	return run(ctx, o, 1, r)
}

func run(ctx context.Context, o options, standbys int, r *reporter) (err error) {
	dir, err := os.MkdirTemp("", "weir-pauses-")
	if err != nil {
		return err
	}
	defer func() {
		if o.keep || err != nil && ctx.Err() == nil {
			r.logf("logs and state are in %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	}()
	cluster, err := kafkatest.LaunchCluster(o.nodes)
	if err != nil {
		return err
	}
	defer cluster.Close()
	g, err := newHarness(o, standbys, cluster, r, dir)
	if err != nil {
		return err
	}
	defer g.close()
	return g.run(ctx)
}
