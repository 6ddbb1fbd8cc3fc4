// Command deploy measures the deployment of a backfill on a real Kafka broker, with three instances under steady input. The release adds
// an aggregate of a large kept table, a window and a sink, and corrects a store; see package shop.
//
//	go run ./benchmarks/deploy -state 1g
//	go run ./benchmarks/deploy -kill -rollback replay
//
// It reports the longest pause in any partition of an existing sink, with the steps that fall into it. It also compares the side run with
// one instance of the whole release on the same backlog. Both run beside the deployed release, and both times include the startup.
// The side run comes second, so it also reads the traffic in between. The broker has group.initial.rebalance.delay.ms=0; with the default
// of 3 s, the pause is at least that much longer.
//
// All output is compared with a model after the deployment, and again after the rollback. The input stops only for these comparisons.
// The temporary directory needs about ten times the state size.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/shop"
)

// fieldBytes is about what a row takes without its padding.
const fieldBytes = 50

// options holds the command-line flags.
type options struct {
	state      int64
	row, tasks int
	kill       bool
	rollback   string
	brokers    string
	logLevel   string
}

func (o options) rows() int64 { return o.state / int64(o.row) }

func main() {
	shop.RunIfJob()
	o := options{state: 50e6}
	flag.Func("state", "size of the kept table, as 50m or 1g (default 50m)", func(s string) (err error) {
		o.state, err = measure.ParseSize(s)
		return err
	})
	flag.IntVar(&o.row, "row", 500, "bytes per row, half of them random; the backlog also has one payment per row")
	flag.IntVar(&o.tasks, "tasks", 6, "number of tasks of each sub-topology")
	flag.BoolVar(&o.kill, "kill", false, "kill the deploying process at every step, and an instance once, instead of measuring")
	flag.StringVar(&o.rollback, "rollback", "keep", "how to undo the deployment: keep (the state), replay (from its savepoint) or none")
	flag.StringVar(&o.brokers, "brokers", "", "use this empty cluster instead of starting a broker")
	flag.StringVar(&o.logLevel, "log-level", "warn", "log level of the job")
	flag.Parse()
	if o.row < fieldBytes || o.rows() < shop.MinAccounts || o.tasks < 1 || o.tasks > shop.MaxTasks ||
		!slices.Contains([]string{"keep", "replay", "none"}, o.rollback) {
		fmt.Fprintf(os.Stderr, "deploy: -row must be at least %d, -state at least %d rows, -tasks from 1 to %d, and -rollback keep, replay "+
			"or none\n", fieldBytes, shop.MinAccounts, shop.MaxTasks)
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "deploy:", err)
		os.Exit(1)
	}
}
