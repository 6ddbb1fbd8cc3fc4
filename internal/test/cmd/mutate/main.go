// Command mutate performs mutation testing: it makes one small source change at a time and counts the changes that
// tests detect.
//
//	go run ./internal/test/cmd/mutate [-seed N] [-n N] [-packages DIR,...] [-at FILE:LINE,...] [-own]
//
// Mutants are sampled at random; the same seed and sources give the same sample. Standard output has one JSON line per
// mutant and a summary. Review each surviving mutant: it is either equivalent to the original or reveals a missing
// test.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func main() {
	var c config
	packages := flag.String("packages", "window,watermark,join,internal/dataflow/operator", "directories of the sources to change")
	cases := flag.Int("cases", 300, "WEIR_CASES for streamtest's model tests")
	flag.Uint64Var(&c.seed, "seed", uint64(time.Now().UnixNano()%1_000_000), "seed of the choice of mutants")
	flag.IntVar(&c.n, "n", 200, "mutants to try")
	at := flag.String("at", "", "choose from the mutants at FILE:LINE,..., or of FILE,...")
	own := flag.Bool("own", false, "run only the tests of the mutated packages (faster)")
	flag.Parse()
	c.root, c.dirs = ".", strings.Split(*packages, ",")
	if *at != "" {
		c.at = strings.Split(*at, ",")
	}
	if !*own {
		os.Setenv(tier.CasesEnv, fmt.Sprint(*cases))
		c.others = []suite{{"streamtest", []string{
			"-test.skip=^TestExamplesOfSemantics$", // it reads docs/, which is outside the copied directory
		}}}
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt)
	defer cancel()
	if err := c.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}
