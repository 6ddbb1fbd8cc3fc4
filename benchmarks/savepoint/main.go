// Command savepoint measures savepoints on a real Kafka broker. In one run it reports wall time, CPU time and peak resident
// memory of a plain changelog restore, of savepoint take on the running job, and of restore with and without rewriting the large store.
// It also reports the job's pause during take.
//
//	go run ./benchmarks/savepoint -state 1g
//
// Every phase is a process of its own that enters through stream.Main, as it does under streamrun. The broker's CPU time is not
// included. The temporary directory needs about six times the state size.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// options holds the command-line flags.
type options struct {
	state   int64
	row     int
	tasks   int
	brokers string
}

func main() {
	if role := os.Getenv(roleEnv); role != "" {
		runChild(role)
		return
	}
	o := options{state: 50e6}
	flag.Func("state", "total size of the keys and values, as 50m or 1g (default 50m)", func(s string) (err error) {
		o.state, err = measure.ParseSize(s)
		return err
	})
	flag.IntVar(&o.row, "row", 200, "bytes per row; half of each value is random")
	flag.IntVar(&o.tasks, "tasks", 6, "number of tasks")
	flag.StringVar(&o.brokers, "brokers", "", "use this empty cluster instead of starting a broker")
	flag.Parse()
	if o.row < 2*keyBytes || o.row > 500_000 || o.tasks < 1 || o.state < int64(o.row) {
		fmt.Fprintf(os.Stderr, "savepoint: -row must be from %d to 500000 and at most -state, and -tasks must be positive\n", 2*keyBytes)
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "savepoint:", err)
		os.Exit(1)
	}
}
