// Command mistakes measures what the simulator notices. It puts mistakes into the engine that would cost records or state, one at
// a time, and says after how many seeds each was found.
//
//	go run ./internal/test/sim/mistakes [-seeds N] [-only NAME,...] [-at-once N]
//	go run ./internal/test/sim/mistakes -matrix [-only NAME,...]
//
// The mistakes are in mistakes.txt, and those for the fault matrix in matrix.txt. No file of the module is touched.
// It ends with status 1 if one was not found.
package main

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

//go:embed mistakes.txt
var text string

func main() {
	seeds := flag.Int("seeds", 2000, "how many seeds are played until a mistake counts as not found")
	only := flag.String("only", "", "names of mistakes, comma-separated; all unless set")
	atOnce := flag.Int("at-once", runtime.NumCPU(), "how many are looked for at a time")
	matrix := flag.Bool("matrix", false, "test the fault matrix, with the mistakes of matrix.txt, instead of the simulator")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	var found bool
	var err error
	if *matrix {
		found, err = runMatrix(ctx, *only)
	} else {
		found, err = run(ctx, *seeds, *only, *atOnce)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mistakes:", err)
	}
	if err != nil || !found {
		os.Exit(1)
	}
}

// run looks for mistakes, and reports whether all were found.
func run(ctx context.Context, seeds int, only string, atOnce int) (bool, error) {
	all, err := parse(text)
	if err != nil {
		return false, err
	}
	scratch, err := os.MkdirTemp("", "mistakes-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)
	binary, err := build(ctx, ".", scratch, "./internal/test/sim", all)
	if err != nil {
		return false, err
	}
	if only != "" {
		all = slices.DeleteFunc(all, func(m mistake) bool { return !slices.Contains(strings.Split(only, ","), m.name) })
	}
	results := make([]result, len(all))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for i, m := range all {
		g.Go(func() (err error) {
			if results[i], err = play(ctx, binary, m, seeds); err == nil {
				fmt.Println(results[i])
			}
			return err
		})
	}
	err = g.Wait()
	return !slices.ContainsFunc(results, func(r result) bool { return r.seeds == 0 }), err
}
