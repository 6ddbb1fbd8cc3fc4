// Package realistic runs jobs that decode orders from compressed topics, measures their processes from outside, and verifies all output.
// It has two commands: [Throughput] measures only Weir, on any brokers, and [Compare] measures it beside Kafka Streams.
package realistic

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// Compare is the main function of benchmarks/realistic.
func Compare() { runCommand(parseSettings, compare) }

func runCommand(parse func(*flag.FlagSet, []string) (settings, error), do func(context.Context, settings) error) {
	s, err := parse(flag.CommandLine, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchmark:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := do(ctx, s); err != nil {
		fmt.Fprintln(os.Stderr, "benchmark:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, s settings) error {
	set, err := readResults(s.merge)
	if err != nil {
		return err
	}
	if err := set.checkNodes(s); err != nil {
		return err
	}
	if !s.reportOnly {
		if err := measure.BeginRun(ctx, os.Stdout); err != nil {
			return err
		}
		b := &bench{settings: s, out: os.Stdout}
		defer b.close()
		if err := b.open(ctx, b.launchCluster); err != nil {
			return err
		}
		err = b.measureAll(ctx)
		set.replace(b.results)
	}
	writeTables(os.Stderr, set)
	if s.chart != "" {
		err = errors.Join(err, writeChart(s.chart, set))
	}
	return err
}
