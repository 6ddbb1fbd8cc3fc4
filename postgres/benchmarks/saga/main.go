// Command saga runs the same four-step saga on Weir with Kafka and on DBOS with PostgreSQL, and reports sagas per CPU-second,
// server included, and latency. It verifies every saga. Run it on Linux, from the repository root:
//
//	go run -C postgres/benchmarks/saga .
//
// It prints JSON lines, and a table on standard error.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/runtime/engine"
)

// memoryLimit is the default of stream.Config.MemoryLimit.
const memoryLimit = 512 << 20

type options struct {
	only                    []string
	warmUp, saturate, paced time.Duration
	rate                    int
	weirInFlight            int
	dbosInFlight            int
	profile                 string
}

// A variant is one configuration of a system.
type variant struct {
	name       string
	durability string
	inFlight   int // sagas that are open at once when it is saturated
	open       func(ctx context.Context, l *ledger) (system, error)
}

// A system runs sagas, and reports their steps and outcomes to a ledger.
type system interface {
	// start starts a saga without waiting for it.
	start(o order)
	// serverCPU returns the CPU time that Kafka or PostgreSQL has used.
	serverCPU() (time.Duration, error)
	// close stops the system, but not its server.
	close() error
}

func main() {
	var o options
	flag.Func("only", "comma-separated `names` of the variants to run", func(s string) error {
		o.only = strings.Split(s, ",")
		return nil
	})
	flag.DurationVar(&o.warmUp, "warm-up", 5*time.Second, "duration of the unmeasured load")
	flag.DurationVar(&o.saturate, "saturate", 10*time.Second, "duration of the saturating load")
	flag.DurationVar(&o.paced, "paced", 4*time.Second, "duration of the load at a fixed rate")
	flag.IntVar(&o.rate, "rate", 100, "sagas per second of the load at a fixed rate")
	flag.IntVar(&o.weirInFlight, "weir-in-flight", 20_000, "open sagas of Weir under the saturating load")
	flag.IntVar(&o.dbosInFlight, "dbos-in-flight", 4, "open sagas and database connections of DBOS under the saturating load")
	flag.StringVar(&o.profile, "cpuprofile", "", "write a CPU profile to this `file`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, o)
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "saga:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if min(o.rate, o.weirInFlight, o.dbosInFlight) < 1 || min(o.warmUp, o.saturate, o.paced) <= 0 {
		return errors.New("all durations, rates and counts must be positive")
	}
	// Both systems get the garbage collector settings of stream.Main.
	debug.SetGCPercent(200)
	debug.SetMemoryLimit(engine.GoLimit(memoryLimit))
	var kafka kafkaServer
	var postgres postgresServer
	defer kafka.close()
	defer postgres.close()
	variants, err := selectVariants(slices.Concat(weirVariants(&kafka, o), dbosVariants(&postgres, o)), o.only)
	if err != nil {
		return err
	}
	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	var all []result
	for _, v := range variants {
		if !isWeir(v.name) {
			kafka.close() // its log cleaner would compete with PostgreSQL
		}
		results, err := measureVariant(ctx, v, o)
		if err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
		for _, r := range results {
			if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
				return err
			}
		}
		all = append(all, results...)
	}
	report(os.Stderr, all)
	return nil
}

func selectVariants(all []variant, only []string) ([]variant, error) {
	var names []string
	for _, v := range all {
		names = append(names, v.name)
	}
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("unknown variant %q; choose from %s", name, strings.Join(names, ", "))
		}
	}
	return slices.DeleteFunc(all, func(v variant) bool { return only != nil && !slices.Contains(only, v.name) }), nil
}

func isWeir(variant string) bool { return strings.HasPrefix(variant, "weir") }
