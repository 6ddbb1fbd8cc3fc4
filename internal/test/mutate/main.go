// Command mutate measures how much the tests notice. It changes the sources, one
// small mistake at a time, and counts how many of the mistakes a test finds.
//
//	go run ./internal/test/mutate [-seed N] [-n N] [-packages DIR,...] [-at FILE:LINE,...] [-own]
//
// Mutants are chosen at random; a seed chooses the same ones for as long as the
// sources stay the same. Standard output is JSON lines: one for each mutant, and
// a summary. A mutant that no test finds means the same as the original, or
// shows what tests are missing: look at each.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"
)

func main() {
	var c config
	packages := flag.String("packages", "window,watermark,join,internal/dataflow/operator", "directories of the sources to change")
	cases := flag.Int("cases", 300, "random cases of windows that streamtest compares with the model; of all else, a sixth of that")
	flag.Uint64Var(&c.seed, "seed", uint64(time.Now().UnixNano()%1_000_000), "seed of the choice of mutants")
	flag.IntVar(&c.n, "n", 200, "mutants to try")
	at := flag.String("at", "", "choose from the mutants at FILE:LINE,..., or of FILE,...")
	own := flag.Bool("own", false, "run the tests of the changed packages only, for a quick look")
	flag.Parse()
	c.root, c.dirs = ".", strings.Split(*packages, ",")
	if *at != "" {
		c.at = strings.Split(*at, ",")
	}
	if !*own {
		c.others = []suite{{"streamtest", []string{
			"-test.skip=^TestExamplesOfSemantics$", // it reads documents, of which the copy of the directory has none
			fmt.Sprintf("-model.cases=%d", *cases), fmt.Sprintf("-random.cases=%d", max(*cases/6, 1)),
		}}}
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	if err := c.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}
