// Command mistakes tests the tests. It injects bugs ("mistakes") that lose or corrupt data into the engine, one at a time, and
// reports whether and how the tests find each.
//
//	go run ./internal/test/cmd/mistakes [-generated | -stamps | -matrix | -restore | -checkout | -sagas]
//		[-only NAME,...] [-seeds N] [-at-once N]
//
// The patches are in mistakes.txt for the simulator, in generated.txt for the generated topologies, in stamps.txt for their releases,
// in matrix.txt for the fault matrix, in restore.txt for the restore tests, in checkout.txt for the chaos test of the order flow, and in
// sagas.txt for the generated trips. They are applied as a build overlay, so no source file changes. The exit status is 1 if any bug goes
// undetected.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strings"
)

func main() {
	d := driver{suite: suites[""]}
	flag.IntVar(&d.firstSeed, "seed", 1, "the simulator's first seed")
	flag.IntVar(&d.seeds, "seeds", 2000, "maximum number of the simulator's seeds to run per injected bug")
	flag.IntVar(&d.atOnce, "at-once", runtime.NumCPU(), "number of bugs to test in parallel")
	flag.Func("only", "comma-separated names of the bugs to inject (default: all)", func(names string) error {
		d.only = strings.Split(names, ",")
		return nil
	})
	for name, s := range suites {
		if name != "" {
			flag.BoolFunc(name, "inject the mistakes of "+s.patches, func(string) error {
				d.suite = s
				return nil
			})
		}
	}
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	foundAll, err := d.run(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "mistakes:", err)
	}
	if err != nil || !foundAll {
		os.Exit(1)
	}
}
