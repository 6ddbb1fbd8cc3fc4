package realistic

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// Throughput is the main function of benchmarks.
func Throughput() {
	runCommand(parseThroughputSettings, func(ctx context.Context, s settings) error { return throughput(ctx, s, os.Stdout) })
}

// parseThroughputSettings offers a few of the flags of the comparison, with other defaults.
func parseThroughputSettings(flags *flag.FlagSet, args []string) (settings, error) {
	brokers := flags.String("brokers", "", "comma-separated `addresses` of your brokers, instead of an embedded one; "+
		"the WEIR_TLS and WEIR_SASL variables apply")
	flags.String("only", "map,aggregate,summarize,enrich,join", "comma-separated workloads: "+strings.Join(workloadNames(), ", "))
	flags.Int("n", 1_000_000, "records in the measured backlog")
	flags.Int("reps", 3, "number of repetitions of each run")
	flags.Int("memory", 512, "MemoryLimit, in `MiB`")
	flags.String("compression", "none", "of the jobs' output: none, snappy, lz4 or zstd")
	flags.String("cpuprofile", "", "`directory` for a CPU profile of each workload")
	if err := flags.Parse(args); err != nil {
		return settings{}, err
	}
	if flags.NArg() > 0 {
		return settings{}, fmt.Errorf("unexpected argument %q; -h lists the flags", flags.Arg(0))
	}
	if *brokers != "" && len(measure.List(*brokers)) == 0 {
		return settings{}, errors.New("-brokers has no address")
	}
	all := []string{"-sys", weir, "-loads", backlogLoad, "-jit-warmup", "1s"}
	flags.VisitAll(func(f *flag.Flag) {
		if f.Name != "brokers" {
			all = append(all, "-"+f.Name, f.Value.String())
		}
	})
	s, err := parseSettings(flag.NewFlagSet("", flag.ContinueOnError), all)
	s.usersBrokers = measure.List(*brokers)
	return s, err
}

func throughput(ctx context.Context, s settings, w io.Writer) error {
	run := measure.ThisRun(ctx)
	b := &bench{settings: s, out: io.Discard}
	defer b.close()
	connect, where := b.embedCluster, "an embedded broker"
	if len(s.usersBrokers) > 0 {
		connect, where = b.usersCluster, strings.Join(s.usersBrokers, ", ")
	}
	if err := b.open(ctx, connect); err != nil {
		return err
	}
	if len(s.usersBrokers) > 0 {
		fmt.Fprintln(os.Stderr, "the benchmark's topics begin with", b.prefix)
	}
	err := b.measureAll(ctx)
	runs := fmt.Sprintf("%d runs", s.reps)
	if err != nil {
		runs = "the runs that were completed"
	}
	set := resultSet{}
	set.replace(b.results)
	set.writeTable(w, fmt.Sprintf("One worker, exactly once, on %s; medians of %s.\n%v", where, runs, run), []column{
		set.weirColumn("Thousand records per second", func(r result) float64 { return float64(r.Records) / r.Seconds / 1000 }),
		set.weirColumn("CPU µs per record", jobCPU),
		set.weirColumn("Peak MiB", func(r result) float64 { return r.PeakMiB }),
	})
	return err
}

// weirColumn leaves out zeros, which are what a Meter cannot measure on this platform.
func (s resultSet) weirColumn(title string, figure func(result) float64) column {
	return column{title, func(workload, load string) string {
		switch median := s.median(cell{workload, load, weir}, figure); {
		case math.IsNaN(median):
			return "failed"
		case median > 0:
			return measure.Formatted(median)
		}
		return ""
	}}
}
